/**
 * Reports the events of one test process: every failure in full, every skipped test with its
 * reason, and the output of the process only if it has a failure. A failure sets the exit code.
 */
import { isAbsolute, relative } from 'node:path'
import { inspect } from 'node:util'
import { LOADING } from './group.mjs'

const MAX_OUTPUT_CHARACTERS = 100_000

function describeError(error) {
  const cause = error?.cause ?? error
  const text = cause?.stack ?? inspect(cause)
  return String(text).replace(/^/gm, '      ')
}

/** For the summary, which is often the only part of a long log that is kept. */
function shorten(description) {
  const lines = description.split('\n').filter((line) => line.trim() !== '')
  const isFrame = (line) => /^\s+at /.test(line)
  const message = lines.filter((line) => !isFrame(line)).slice(0, 10)
  const frames = lines.filter((line) => isFrame(line) && !line.includes('node:')).slice(0, 3)
  return [...message, ...frames].map((line) => line.slice(0, 200)).join('\n')
}

export class Report {
  /** The file that the process begins with. */
  #entry
  #files
  #counts = { passed: 0, failed: 0, skipped: 0 }
  #failures = []
  #hasEnded = false
  /** The end of the output of the process. */
  #output = ''

  constructor(entry, files) {
    this.#entry = entry
    this.#files = files
  }

  get result() {
    return { counts: this.#counts, failures: this.#failures }
  }

  /** Returns the text to print. */
  onEvent({ type, data }) {
    if (type === 'test:fail') return this.#failed(data)
    if (type === 'test:pass') return this.#passed(data)
    if (type === 'test:summary' && data.file) this.#hasEnded = true
    if (type === 'test:stderr' || type === 'test:stdout') {
      this.#output = (this.#output + data.message).slice(-MAX_OUTPUT_CHARACTERS)
    }
    return ''
  }

  /** Returns the last text to print. */
  end() {
    const details = { error: 'its last results are missing' }
    const incomplete = this.#hasEnded ? '' : this.#failed({ name: this.#entry, details })
    if (this.#counts.failed === 0 || this.#output === '') return incomplete
    return `${incomplete}    output:
${this.#output.trimEnd().replace(/^/gm, '      ')}
`
  }

  #failed({ name, file: path = '?', line = '', details }) {
    const { failureType, exitCode, signal } = details?.error ?? {}
    if (failureType === 'subtestsFailed') return ''
    this.#counts.failed++
    if (!isAbsolute(name)) {
      return this.#failure(`${relative(process.cwd(), path)}:${line} ${name}`, details?.error)
    }
    // The file itself. If its process has ended, others in it were perhaps not run, either.
    const isProcess = name === this.#entry
    if (isProcess) this.#hasEnded = true
    const files = isProcess ? this.#files : [name]
    const names = files.map((file) => relative(process.cwd(), file)).join(' ')
    const end = signal ?? exitCode
    return this.#failure(end === undefined ? names : `${names}: ended with ${end}`, details?.error)
  }

  #failure(text, error) {
    process.exitCode = 1
    const description = describeError(error)
    this.#failures.push(`${text}
${shorten(description)}`)
    return `  FAILED ${text}
${description}
`
  }

  #passed({ name, file: path = '?', skip, todo, details }) {
    if (isAbsolute(name) || name === LOADING) return ''
    if (skip !== undefined || todo !== undefined) {
      this.#counts.skipped++
      const reason = skip || todo
      const why = typeof reason === 'string' ? `: ${reason}` : ''
      return `  skipped ${relative(process.cwd(), path)}: ${name}${why}
`
    }
    if (details.type !== 'suite') this.#counts.passed++
    return ''
  }
}
