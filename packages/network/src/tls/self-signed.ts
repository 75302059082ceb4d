/**
 * Generates a self-signed certificate, for ports that must use TLS before real certificates exist.
 * Node.js cannot generate certificates, so this encodes the DER format directly (RFC 5280). Loading
 * the library of `configure` would stall a broker's core thread for 100 ms at its first TLS client.
 */
import { generateKeyPairSync, randomBytes, sign } from 'node:crypto'

const Tag = { integer: 0x02, bits: 0x03, text: 0x0c, utcTime: 0x17, time: 0x18 } as const
const SEQUENCE = 0x30
const SET = 0x31
const VERSION = 0xa0
const ECDSA_WITH_SHA256 = Buffer.from('300a06082a8648ce3d040302', 'hex')
const COMMON_NAME = Buffer.from('0603550403', 'hex')
/** The basic constraints extension that marks a CA certificate. */
const AUTHORITY = Buffer.from('a3133011300f0603551d130101ff040530030101ff', 'hex')
const SERIAL_BYTES = 8

export interface SelfSigned {
  readonly cert: string
  readonly key: string
}

export interface Issuer {
  readonly name: string
  /** In PEM format. */
  readonly key: string
}

/** A new key and its certificate for `name`, both in PEM format. The certificate never expires. */
export function makeSelfSigned(name: string): SelfSigned {
  return makeCertificate(name)
}

/** Likewise, but signed by `issuer` if there is one. A CA certificate can issue others. */
export function makeCertificate(
  name: string,
  { issuer, isAuthority = false }: { issuer?: Issuer; isAuthority?: boolean } = {},
): SelfSigned {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const serial = randomBytes(SERIAL_BYTES)
  // The first bit is the sign, and the first byte must not be zero.
  serial[0] = (serial[0]! & 0x7f) | 0x40
  const content = der(
    SEQUENCE,
    der(VERSION, der(Tag.integer, Buffer.from([2]))),
    der(Tag.integer, serial),
    ECDSA_WITH_SHA256,
    commonName(issuer?.name ?? name),
    der(
      SEQUENCE,
      der(Tag.utcTime, ascii('000101000000Z')),
      der(Tag.time, ascii('99991231235959Z')),
    ),
    commonName(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    ...(isAuthority ? [AUTHORITY] : []),
  )
  const signature = sign('sha256', content, issuer?.key ?? privateKey)
  const whole = der(
    SEQUENCE,
    content,
    ECDSA_WITH_SHA256,
    der(Tag.bits, Buffer.from([0]), signature),
  )
  const lines = whole.toString('base64').replace(/.{64}(?=.)/g, '$&\n')
  return {
    cert: `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}

function commonName(name: string): Buffer {
  return der(SEQUENCE, der(SET, der(SEQUENCE, COMMON_NAME, der(Tag.text, ascii(name)))))
}

function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  // A length from 128 on is written as the number of its bytes, then these, as few as possible.
  const long = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  const head = length < 0x80 ? [tag, length] : [tag, ...long]
  return Buffer.concat([Buffer.from(head), content])
}

function ascii(text: string): Buffer {
  return Buffer.from(text, 'latin1')
}
