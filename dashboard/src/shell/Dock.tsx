export const Dock = () => null
