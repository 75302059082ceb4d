/**
 * Preloaded into every thread of a broker. Once the broker serves, it appends each distinct
 * synchronous call of `node:fs` to the file RINGLEDGER_FILE_CALLS, as a line of JSON with the
 * caller's stack. The asynchronous functions run in libuv's pool, and block no serving thread.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import {
  getEnvironmentData,
  isMainThread,
  setEnvironmentData,
  threadName,
} from 'node:worker_threads'

const SERVING = 'file-calls: serving'
const STACK_FRAMES = 100

const { openSync, readlinkSync, writeSync } = fs
const output = openSync(process.env.RINGLEDGER_FILE_CALLS, 'a')
if (isMainThread) setEnvironmentData(SERVING, new Int32Array(new SharedArrayBuffer(4)))
const serving = getEnvironmentData(SERVING)
const isServingThread = /^(broker|core|network)/.test(threadName)
const seen = new Set()
const paths = new Map()
/** Functions such as `readFileSync` are made of others. */
let isInCall = false

function report(fields) {
  const line = `${JSON.stringify({ thread: threadName, ...fields })}\n`
  if (!seen.has(line)) writeSync(output, line)
  seen.add(line)
}

/** The innermost first. */
function callers() {
  const { prepareStackTrace, stackTraceLimit } = Error
  Error.stackTraceLimit = STACK_FRAMES
  Error.prepareStackTrace = (_, sites) => sites
  const { stack } = new Error()
  Object.assign(Error, { prepareStackTrace, stackTraceLimit })
  return stack
    .filter((site) => site.getFileName() !== import.meta.url && site.getFunctionName() !== null)
    .map((site) => {
      if (site.isConstructor()) return `new ${site.getFunctionName()}`
      const type = site.isToplevel() ? null : site.getTypeName()
      return type === null ? site.getFunctionName() : `${type}.${site.getFunctionName()}`
    })
}

function pathOf(target) {
  if (typeof target !== 'number') return String(target)
  try {
    return readlinkSync(`/proc/self/fd/${target}`)
  } catch {
    return paths.get(target) ?? `descriptor ${target}`
  }
}

function recording(name, real) {
  return (target, ...rest) => {
    if (isInCall) return real(target, ...rest)
    isInCall = true
    try {
      if (Atomics.load(serving, 0) === 1) {
        const stack = isServingThread ? callers() : []
        report({ name, path: pathOf(target).replace(/\d+/g, '0'), stack })
      }
      const result = real(target, ...rest)
      if (name === 'openSync') paths.set(result, String(target))
      return result
    } finally {
      isInCall = false
    }
  }
}

if (isMainThread) {
  fs.writeSync = (descriptor, data, ...rest) => {
    if (data === 'serving\n') Atomics.store(serving, 0, 1)
    return writeSync(descriptor, data, ...rest)
  }
} else {
  for (const name of Object.keys(fs).filter((one) => one.endsWith('Sync'))) {
    fs[name] = Object.assign(recording(name, fs[name]), fs[name])
  }
  report({ name: 'start' })
}
syncBuiltinESMExports()
