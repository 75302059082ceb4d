/** Seeds from here on have followers that splice gRPC connections to their leader. */
export const FIRST_SPLICE_SEED = 500_000_000
