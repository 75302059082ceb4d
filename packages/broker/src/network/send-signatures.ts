/**
 * Verifies the signatures of remoting sends in a network thread, so that the core thread need not
 * hash them. Invariant: a verdict admits nothing by itself. The core thread accepts it only while
 * its keys are current, and looks up each send's grant again.
 */
import { SendVerifier } from '@ringledger/hot-path'
import { grantKey } from '../shared/core-port-api.ts'
import { GrantedSends } from '../shared/granted-sends.ts'
import type { ClientConnection } from '../sockets/client-connection.ts'

export class SendSignatures {
  readonly grants: GrantedSends
  readonly #verifier = new SendVerifier()

  /** `changesWord` is shared by all threads. */
  constructor(changesWord: Int32Array) {
    this.grants = new GrantedSends(changesWord, {
      put: (grant) => this.#verifier.put(grantKey(grant), grant.secretKey),
      clear: () => this.#verifier.clear(),
    })
  }

  /** Of the whole frames in `buffer[start..end)`: where the first for the broker thread begins. */
  endOfSigned(connection: ClientConnection, buffer: Buffer, start: number, end: number): number {
    if (!this.grants.trust(connection.id)) return start
    const signedEnd = this.#verifier.endOfSigned(buffer, start, end, connection.remoteHost)
    if (this.#verifier.isDenied) this.grants.doubt(connection.id)
    return signedEnd
  }
}
