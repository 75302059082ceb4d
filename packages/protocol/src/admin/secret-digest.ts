/** Lets tools compare a user's secret key on two servers without learning it. */
import { createHmac } from 'node:crypto'

/** `key:digest`. The first part stands for `sharedSecret`, which both servers must have. */
export function secretDigestOf(username: string, secret: string, sharedSecret: string): string {
  const signed = (...parts: string[]): string =>
    createHmac('sha256', `compares secrets of users\n${sharedSecret}`)
      .update(JSON.stringify(parts))
      .digest('base64url')
  return `${signed()}:${signed(username, secret)}`
}

/** False also if the digests cannot be compared, because their shared secrets differ. */
export function secretsDiffer(digest: string, other: string): boolean {
  return digest !== other && digest.split(':')[0] === other.split(':')[0]
}
