/**
 * The request by which `ringledger dev` steers its own broker. Both ends are in one process, so it
 * is no part of the wire protocol, and no other broker has a handler for it.
 */

/** The field `call` selects the call, and the other fields are its parameters. */
export const STEER_BROKER = 900_900
