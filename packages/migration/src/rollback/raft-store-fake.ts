/**
 * Creates small DLedger replica stores for tests, with or without a plain log before the Raft log,
 * and computes the plain log that a rollback must produce.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  blankNeeded,
  ENTRY_HEADER_BYTES,
  encodeMessage,
  fileNameOfOffset,
  type MessageInit,
  MessageSysFlag,
  messageParts,
  messageSize,
  SystemTopic,
  sealEntry,
  writeBlank,
  writeEntryHeader,
  writePlainLogBlank,
} from '@ringledger/protocol'
import { type FakeStore, layOut, writeStore } from '../check/store-maker-fake.ts'

export interface FakeEntry extends MessageInit {
  /** A state record instead of a message. */
  readonly record?: object
}

export interface FakeMember {
  readonly plain?: FakeStore
  readonly files: { readonly offset: number; readonly bytes: Buffer }[]
  readonly raftFirstOffset: number
  readonly entries: number
  /** The messages of the Raft part without the state records, byte for byte. */
  readonly messages: Buffer[]
}

export interface FakeMemberOptions {
  readonly segmentBytes: number
  readonly plain?: FakeStore
  /** Where the Raft log begins. Default: after the last file of the plain part, or 0. */
  readonly raftFirstOffset?: number
  /** Whether entries have checksums. Apache writes none. */
  readonly sealed?: boolean
}

export function layOutMember(
  entries: readonly FakeEntry[],
  {
    segmentBytes,
    plain,
    raftFirstOffset = behind(plain, segmentBytes),
    sealed = true,
  }: FakeMemberOptions,
): FakeMember {
  const files = [{ offset: raftFirstOffset, bytes: Buffer.alloc(segmentBytes) }]
  const messages: Buffer[] = []
  let at = 0
  let chainCrc = 0
  for (const [index, entry] of entries.entries()) {
    const size = messageSize(partsOf(entry, 0))
    const entryBytes = ENTRY_HEADER_BYTES + size
    let file = files.at(-1)!
    const padding = blankNeeded(at, entryBytes, segmentBytes)
    if (padding > 0) {
      writeBlank(file.bytes, viewOf(file.bytes), at, padding)
      file = { offset: file.offset + segmentBytes, bytes: Buffer.alloc(segmentBytes) }
      files.push(file)
      at = 0
    }
    const position = file.offset + at
    const view = viewOf(file.bytes)
    writeEntryHeader(view, at, { index, term: 1, position, bodyBytes: size })
    encodeMessage(
      file.bytes,
      at + ENTRY_HEADER_BYTES,
      partsOf(entry, position + ENTRY_HEADER_BYTES),
    )
    if (sealed) chainCrc = sealEntry(file.bytes, view, at, chainCrc)
    const start = at + ENTRY_HEADER_BYTES
    if (entry.record === undefined) messages.push(file.bytes.subarray(start, start + size))
    at += entryBytes
  }
  return {
    ...(plain === undefined ? {} : { plain }),
    files,
    raftFirstOffset,
    entries: entries.length,
    messages,
  }
}

export function writeMember(root: string, member: FakeMember): void {
  mkdirSync(root, { recursive: true })
  if (member.plain !== undefined) writeStore(root, member.plain)
  const directory = join(root, 'dledger-n0', 'data')
  mkdirSync(directory, { recursive: true })
  for (const { offset, bytes } of member.files) {
    writeFileSync(join(directory, fileNameOfOffset(offset)), bytes)
  }
  const last = member.entries - 1
  const text = `committedIndex=${last}\nendIndex=${last}\n`
  writeFileSync(join(root, 'dledger-n0', 'checkpoint'), text)
}

function partsOf(entry: FakeEntry, physicalOffset: number): ReturnType<typeof messageParts> {
  const { record, ...message } = entry
  if (record === undefined) return messageParts({ ...message, physicalOffset })
  return messageParts({
    topic: SystemTopic.STATE,
    body: JSON.stringify(record),
    sysFlag: MessageSysFlag.TRANSACTION_ROLLBACK_TYPE,
    storeTimestampMs: message.storeTimestampMs ?? 1,
    physicalOffset,
  })
}

function behind(plain: FakeStore | undefined, segmentBytes: number): number {
  const last = plain?.files.at(-1)
  return last === undefined ? 0 : last.offset + segmentBytes
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** A plain log that was migrated to DLedger mode: its last file ends with padding. */
export function closedPlain(
  messages: Parameters<typeof layOut>[0],
  segmentBytes: number,
): FakeStore {
  const store = layOut(messages, segmentBytes)
  const file = store.files.at(-1)!
  const at = store.endOffset - file.offset
  writePlainLogBlank(file.bytes, at, segmentBytes - at)
  return store
}
