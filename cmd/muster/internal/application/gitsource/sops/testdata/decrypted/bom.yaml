user: shop
