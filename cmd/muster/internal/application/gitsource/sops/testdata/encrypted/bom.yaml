user: ENC[AES256_GCM,data:X+/hXQ==,iv:BwXGkFthAxjAq7GP8CHjrC2wA+ZvbsRLBNv+/QL7fUk=,tag:y/mfF6ktf86KXxjAEl8IOg==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBodzBLVmpJSmpwYUJpZG5X
            cHhCRkJhVFNuajBiLzcwOXBHdDNuR1J0dUdFCjNKL1k1clA2OEl6bkFlMzhmblBz
            NlVDZHZxNFJxZTRxdzVabFI3c1V5dncKLS0tIGdMd01UTjUwZzg3MStEa3VleHFM
            eHpCaEZLL2dWazBpOWRwMStkSVUzODQK1k82ODtRewuYZc0vVDMRk45WGCXjUw/y
            3hQiLR7O3FmObu4qvoGqolRkw4d7X/x63qzOs66fHETv84c9QyUM/g==
            -----END AGE ENCRYPTED FILE-----
          recipient: age1htjv4m58h0fxs7sw3smgfn9zqv9jct8krmn62r46ywrfmesesclqpzaasx
    lastmodified: "2027-01-09T16:04:32Z"
    mac: ENC[AES256_GCM,data:HVPcHH9A8okG6F4TLaXVyB/8JaGrXEJwHNRO9X0DmZvClRA4oxFgPYliUD1ToKTvyy50lroTk+M6PProGrSLjtRLcXoNwCnYQYj0DQ01pHltVvJ+4jRroF0qO7Rk50r4V6ctSBnbGaLKiXPecZ0i5u8ekfCTebjjLPOJSaySPyo=,iv:xUutRi05uo4NpPCIUeaSicdKcqNLoQQdoFKUhkhXNuU=,tag:PODrSImrie4fKojlzFwtQQ==,type:str]
    unencrypted_suffix: _unencrypted
    version: 3.13.1
