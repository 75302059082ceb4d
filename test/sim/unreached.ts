export const UNREACHED = []
