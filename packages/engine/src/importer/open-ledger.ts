/**
 * Opens a ledger: starts the I/O thread, which recovers the log and finds its end, and then the
 * consensus thread. Cleans up if the start fails.
 */
import type { Worker } from 'node:worker_threads'
import {
  asLedgerError,
  LedgerError,
  logEvent,
  makePrivate,
  makePrivateOnWindows,
  onDisk,
  startWorker,
  whenEnded,
  workerUrl,
} from '@ringledger/base'
import {
  type Recovered,
  rejectPartialRestore,
  removeLeftLock,
  startIoWorker,
  storeLayout,
  waitForHolder,
} from '@ringledger/io'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import { Doorbell, LogArena, SpscRing } from 'sharedarraybuffer-ringbuffer'
import type {
  Ledger,
  LedgerLog,
  LedgerOptions,
  ValueCodec,
  ValueEncoding,
  ValueLedger,
} from '../shared/ledger.ts'
import { allocateRings, type LedgerRings } from '../shared/ledger-frames.ts'
import type { LedgerCommand, LedgerNote, LedgerWorkerData } from '../shared/ledger-notes.ts'
import {
  allocateLedgerState,
  LedgerStateReader,
  type LedgerStateShared,
} from '../shared/ledger-state.ts'
import { allocateLedgerShared, type LedgerShared } from '../shared/log-memory.ts'
import { joiningOnlyIfNew, type LedgerSettings, memberIdsOf } from '../shared/settings.ts'
import { CommittedLog } from './committed-log.ts'
import { LedgerHandle } from './ledger-handle.ts'
import { rejectUnprotected, settingsOf } from './ledger-options.ts'
import { codecOf, withoutEncoding, withValues } from './ledger-values.ts'
import { LogReads } from './log-reads.ts'
import { IN_MEMORY, inMemory } from './memory-directory.ts'
import { errorWithOptionNames, withOptionNames } from './option-names.ts'
import { RequestQueue } from './request-queue.ts'
import type { StateLink, StateOwner } from './state-owner.ts'

/**
 * Opens a log, creates its directory if necessary, and joins its Raft group. Resolves once the log
 * is recovered and the peer port is open. A single replica is the leader by then; larger Raft
 * groups elect one afterwards (`waitForLeader`). Consensus and disk I/O run on two dedicated
 * threads, so a caller that blocks its event loop keeps its leadership. The ledger keeps the
 * process alive until it is closed; `await using` closes it at the end of the block.
 *
 * @throws LedgerError `BAD_CONFIG`; `PORT_BUSY`; `CORRUPT` if acknowledged data is unreadable
 * (nothing is changed then); `BAD_REQUEST` if another ledger has the directory open; `DISK_FAILED`,
 * `DISK_FULL`
 */
export function openLedger(
  options: LedgerOptions & { readonly valueEncoding?: never },
): Promise<Ledger & AsyncDisposable>
/** With `valueEncoding` the entries are values instead of bytes. */
export function openLedger(
  options: LedgerOptions & { readonly valueEncoding: 'utf8' },
): Promise<ValueLedger<string> & AsyncDisposable>
export function openLedger<Value>(
  options: LedgerOptions & { readonly valueEncoding: 'json' | 'msgpack' | ValueCodec<Value> },
): Promise<ValueLedger<Value> & AsyncDisposable>
export async function openLedger<Value>(
  options: LedgerOptions & { readonly valueEncoding?: ValueEncoding<Value> | undefined },
): Promise<(Ledger | ValueLedger<Value>) & AsyncDisposable> {
  const encoding = options?.valueEncoding
  if (encoding === undefined) return await openBytes(options)
  const codec = codecOf(encoding)
  return withValues(await openBytes(withoutEncoding(options)), codec)
}

export async function openUnderState(
  options: LedgerOptions,
  owner: StateOwner,
): Promise<{ ledger: Ledger; link: StateLink }> {
  const ledger = await openIn(options, () => {}, owner)
  return { ledger, link: LedgerHandle.linkOf(ledger) }
}

async function openBytes(options: LedgerOptions): Promise<LedgerHandle> {
  if (options?.directory !== IN_MEMORY) return await openIn(options, () => {})
  const memory = inMemory(options)
  try {
    return await openIn(memory.options, memory.remove)
  } catch (error) {
    memory.remove()
    throw error
  }
}

/** The application's callbacks, which are not part of the settings. */
interface Program {
  /** Called when the files are no longer used. */
  onClosed(): void
  readonly snapshot: LedgerOptions['snapshot']
  readonly debugLog: LedgerOptions['debugLog']
  readonly owner: StateOwner | undefined
}

/**
 * Without a `log`, a full disk, corruption or a replica that a first start waits for would stall
 * the application silently.
 */
export const warnOfErrors: LedgerLog = (level, line, event) => {
  if (level !== 'error' && event?.code !== 'raft.election_blocked') return
  process.emitWarning(line, { type: 'RingLedgerWarning', code: 'RINGLEDGER_ERROR' })
}

/** `onClosed` is called when the files are no longer used. */
async function openIn(
  options: LedgerOptions,
  onClosed: () => void,
  owner?: StateOwner,
): Promise<LedgerHandle> {
  const settings = settingsOf(options)
  rejectUnprotected(options)
  const { log = warnOfErrors } = options
  try {
    const say: LedgerLog = (level, line, event) => log?.(level, withOptionNames(line), event)
    return await open(settings, say, {
      onClosed,
      owner,
      snapshot: options.snapshot,
      debugLog: options.debugLog ?? undefined,
    })
  } catch (error) {
    throw errorWithOptionNames(error)
  }
}

async function open(
  settings: LedgerSettings,
  log: LedgerLog,
  program: Program,
): Promise<LedgerHandle> {
  rejectPartialRestore(settings.store)
  const { directory, lockPath } = storeLayout(settings.store)
  // Not `rootDirectory`, which the application may use for other files too.
  onDisk(`restriction of ${directory} to its owner`, () => {
    makePrivateOnWindows(directory)
    makePrivate(directory)
  })
  await waitForHolder(lockPath, (line) =>
    logEvent(log, line, 'disk.store_locked', { path: lockPath }),
  )
  const shared = allocateLedgerShared(settings)
  const io = await startIoWorker({
    config: program.owner === undefined ? settings.store : storeUnderState(settings),
    arena: shared.arena,
    port: shared.ioPort,
    coreDoorbell: shared.coreBell,
  })
  for (const line of io.recovered.report) log('info', line)
  const known = joiningOnlyIfNew(settings, io.recovered)
  const isAlone = isOnlyVoter(known, io.recovered)
  const derivedPosition = (await program.owner?.findDerived(io.recovered)) ?? 0
  const found = { ...io.recovered, derivedPosition }
  const recovered = isAlone ? allCommitted(found) : found
  const opening = new Opening(known, shared, io.worker, recovered, log, program)
  const ledger = await opening.start()
  if (isAlone) await leadsOrRecovers(ledger)
  return ledger
}

/** A state on the same disk grows with the log, so the reserve must outlast several checks. */
function storeUnderState({ store }: LedgerSettings): LedgerSettings['store'] {
  const { minimumFreeBytes } = storeLayout(store)
  return { ...store, spaceCheckBytes: Math.max(1024 ** 2, Math.ceil(minimumFreeBytes / 16)) }
}

/** A Raft group that was scaled out from this replica may claim it, and may have no leader. */
async function leadsOrRecovers(ledger: LedgerHandle): Promise<void> {
  const claimed = new AbortController()
  const look = (): void => {
    if (ledger.status().healing) claimed.abort()
  }
  const unsubscribe = ledger.subscribe({ onRole: look })
  look()
  try {
    await ledger.waitForLeader({ signal: claimed.signal })
  } catch (error) {
    if (!claimed.signal.aborted) throw error
  } finally {
    unsubscribe()
  }
}

/** Whether the Raft group is configured with one replica and has gained no other voter since. */
function isOnlyVoter(
  { members, joins, selfId }: LedgerSettings,
  { hardState }: Recovered,
): boolean {
  const { lists } = hardState
  if (lists === undefined) return members.length <= 1 && joins !== true
  const all = [...lists.committed.members, ...(lists.latest?.members ?? [])]
  const voters = new Set(all.filter(({ votes }) => votes).map(({ id }) => id))
  return voters.size === 1 && voters.has(selfId)
}

/**
 * With a single replica, its disk is the majority. This is set here because on a full disk the
 * leader cannot write the entry that commits the earlier ones.
 */
function allCommitted(recovered: Recovered): Recovered {
  const { endPosition, lastIndex } = recovered.tail
  return { ...recovered, committedPosition: endPosition, committedIndex: lastIndex }
}

class Opening {
  readonly #settings: LedgerSettings
  readonly #shared: LedgerShared
  readonly #io: Worker
  readonly #core: Worker
  readonly #rings: LedgerRings
  readonly #state: LedgerStateShared
  readonly #log: LedgerLog
  readonly #program: Program
  readonly #pipes = new DisposableStack()
  #handle: LedgerHandle | undefined
  /** The threads were told to stop, so exit code 0 is expected. */
  #ending = false

  constructor(
    settings: LedgerSettings,
    shared: LedgerShared,
    io: Worker,
    recovered: Recovered,
    log: LedgerLog,
    program: Program,
  ) {
    this.#settings = settings
    this.#program = program
    this.#shared = shared
    this.#io = io
    this.#log = log
    this.#rings = allocateRings(settings.maxEntryBytes)
    for (const bell of [shared.coreBell, this.#rings.bell]) this.#pipes.use(Doorbell.addPipe(bell))
    this.#state = allocateLedgerState()
    const entry = workerUrl('../thread/ledger.worker.ts', import.meta.url)
    const { selfId } = settings
    this.#core = startWorker(entry, `ledger ${selfId}`, {
      settings,
      shared,
      rings: this.#rings,
      state: this.#state,
      recovered,
      hasDebugLog: program.debugLog !== undefined,
      hasState: program.owner !== undefined,
    } satisfies LedgerWorkerData)
  }

  async start(): Promise<LedgerHandle> {
    const ended = Promise.all([whenEnded(this.#io), whenEnded(this.#core)])
    void ended.then(() => this.#pipes.dispose())
    const early: LedgerNote[] = []
    try {
      await new Promise<void>((resolve, reject) => {
        this.#core.on('message', (note: LedgerNote) => {
          if (this.#handle === undefined) early.push(note)
          else this.#handle.onNote(note)
          if (note.kind === 'joined') resolve()
        })
        this.#watch(this.#io, 'IO', reject)
        this.#watch(this.#core, 'consensus', reject)
      })
    } catch (error) {
      this.#ending = true
      // A failing consensus thread closes the store first, which stops the I/O thread.
      await Promise.race([ended, whenEnded(this.#io).then(() => this.#core.terminate())])
      throw error
    }
    const handle = this.#makeHandle(ended.then(() => {}))
    this.#handle = handle
    for (const note of early) handle.onNote(note)
    return handle
  }

  #makeHandle(ended: Promise<void>): LedgerHandle {
    const settings = this.#settings
    const state = new LedgerStateReader(this.#state)
    const arena = new LogArena(this.#shared.arena)
    const { store, segmentBytes } = settings
    const trimsSettled = async (): Promise<void> => this.#handle?.trimsSettled()
    const onCorruption = (position: number): void => {
      this.#core.postMessage({ kind: 'check', position } satisfies LedgerCommand)
    }
    const dependencies = { arena, state, store, segmentBytes, trimsSettled, onCorruption }
    const reads = new LogReads(new CommittedLog(dependencies), state, () =>
      this.#handle?.wantCommits(),
    )
    const queue = new RequestQueue({
      requests: new SpscRing(this.#rings.requests),
      responses: new SpscRing(this.#rings.responses),
      coreBell: new Doorbell(this.#shared.coreBell),
      memberIds: memberIdsOf(settings),
      maxBodyBytes: settings.maxEntryBytes - ENTRY_HEADER_BYTES,
    })
    return new LedgerHandle({
      settings,
      log: this.#log,
      debugLog: this.#program.debugLog,
      queue,
      reads,
      state,
      snapshot: this.#program.snapshot,
      owner: this.#program.owner,
      bell: new Doorbell(this.#rings.bell),
      durablePosition: () => arena.durable,
      send: (command: LedgerCommand) => {
        if (command.kind === 'close') this.#ending = true
        this.#core.postMessage(command)
      },
      ended: ended.then(this.#program.onClosed),
      terminate: () => this.#terminate(),
    })
  }

  #watch(worker: Worker, name: string, reject: (error: Error) => void): void {
    const failed = (error: Error): void => {
      reject(error)
      this.#handle?.onThreadFailed(`the ${name} thread: ${error.message}`)
    }
    worker.once('error', (error) => failed(asLedgerError(error)))
    worker.once('exit', (exitCode) => {
      if (this.#ending && exitCode === 0) return
      const ended = new LedgerError('CLOSED', `it exited with code ${exitCode}`)
      // A consensus thread that fails to start closes the store first, so the I/O thread exits
      // before the error with the cause arrives.
      if (worker === this.#io && exitCode === 0)
        void whenEnded(this.#core).then(() => failed(ended))
      else failed(ended)
    })
  }

  /** Terminates the other thread after one has died. The store is left as after a kill. */
  async #terminate(): Promise<void> {
    await Promise.all([this.#io.terminate(), this.#core.terminate()])
    // Other processes may not be able to see that the thread is gone.
    removeLeftLock(storeLayout(this.#settings.store).lockPath)
    this.#program.onClosed()
  }
}
