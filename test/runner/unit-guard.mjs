/**
 * Preloaded into the processes of unit tests, which must start no socket, thread or process. Such a
 * call throws, and fails the process even if the code under test catches the error.
 */
import childProcess from 'node:child_process'
import dgram from 'node:dgram'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import workerThreads from 'node:worker_threads'

const FORBIDDEN = [
  ['socket', net.Server.prototype, ['listen']],
  ['socket', net.Socket.prototype, ['connect']],
  ['socket', dgram.Socket.prototype, ['bind']],
  ['thread', workerThreads, ['Worker']],
  ['process', childProcess.ChildProcess.prototype, ['spawn']],
  ['process', childProcess, ['spawnSync', 'execSync', 'execFileSync']],
]

for (const [resource, owner, names] of FORBIDDEN) {
  // Not an arrow function, because `new Worker` must reach it.
  function reject() {
    const error = new Error(`a unit test starts a ${resource}: name its file *.integration.test.ts`)
    process.stderr.write(`${error.stack}\n`)
    process.exitCode = 1
    throw error
  }
  for (const name of names) owner[name] = reject
}
syncBuiltinESMExports()
