/** A client connection for tests: it records its output, and the test feeds it frames. */
import { InjectedDefect } from '@ringledger/base'
import { decodeCommand, encodeHost, type RemotingCommand } from '@ringledger/protocol'
import type { ClientConnection } from './client-connection.ts'

export class FakeOutbox {
  bytes: Buffer = Buffer.alloc(0)
  usedBytes = 0

  claim(sizeBytes: number): number {
    if (this.usedBytes + sizeBytes > this.bytes.length) {
      this.bytes = Buffer.concat([this.bytes, Buffer.alloc(this.bytes.length + sizeBytes)])
    }
    return this.usedBytes
  }

  commit(sizeBytes: number): void {
    this.usedBytes += sizeBytes
  }

  write(bytes: Uint8Array): void {
    const at = this.claim(bytes.length)
    this.bytes.set(bytes, at)
    this.commit(bytes.length)
  }

  get frames(): RemotingCommand[] {
    const frames: RemotingCommand[] = []
    for (let at = 0; at < this.usedBytes;) {
      const frameBytes = 4 + this.bytes.readInt32BE(at)
      frames.push(decodeCommand(this.bytes.subarray(at, at + frameBytes)))
      at += frameBytes
    }
    return frames
  }
}

export class FakeConnection implements ClientConnection {
  readonly id: number
  readonly outbox: FakeOutbox = new FakeOutbox()
  readonly remoteHost: Buffer = encodeHost('10.1.2.3', 4711)
  readonly remoteAddress: string = '10.1.2.3:4711'
  closeReason = ''
  forwarderId = ''
  wasReset = false
  resumed = 0
  unreadBytes = 0

  constructor(id: number) {
    this.id = id
  }

  countUnread(changeBytes: number): void {
    this.unreadBytes += changeBytes
  }

  resume(): void {
    this.resumed += 1
  }

  close(reason: string): void {
    this.closeReason = reason
  }

  fail(error: unknown): void {
    if (!(error instanceof InjectedDefect)) throw error
    this.closeReason = error.message
  }
}
