/** The two hosts of a stored message. An IPv6 address moves all fields after it. */
export const BORN_HOST_IS_IPV6: u32 = 0x10
export const STORE_HOST_IS_IPV6: u32 = 0x20
const IPV6_EXTRA_BYTES: u32 = 12

/** By how much the store timestamp is further back than with an IPv4 client. */
export function bornHostExtraBytes(sysFlag: u32): u32 {
  return sysFlag & BORN_HOST_IS_IPV6 ? IPV6_EXTRA_BYTES : 0
}

/** By how much the fields after the store host are further back than with two IPv4 hosts. */
export function hostsExtraBytes(sysFlag: u32): u32 {
  return bornHostExtraBytes(sysFlag) + (sysFlag & STORE_HOST_IS_IPV6 ? IPV6_EXTRA_BYTES : 0)
}
