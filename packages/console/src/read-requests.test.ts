/** Follows the names in mqadmin's sources, because `doctor` sends some requests only during a fault. */

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { codesOfKind, PullSysFlag, RequestCode } from '@ringledger/protocol'
import { READING } from './console-commands.ts'
import { isRead, READ_CODES } from './read-requests.ts'

const DECLARATION = /^(?:export )?(?:async )?(?:function\*?|const|let|class) (\w+)/
const IMPORT = /^(?:import|export) \{([^}]*)\} from '(\.[^']*)'/gm
const COMMENT_OR_STRING = /\/\*.*?\*\/|\/\/ [^\n]*|(?<!\w)'[^'\n]*'/gs

/** A class is followed as a whole, but this command calls neither of these methods. */
const NOT_CALLED = /^(RESEND|DISCARD)_DEAD_LETTERS: deadLetterList > DeadLetterQueue$/

/** By top-level name: its code, or the file and the name from which it is imported. */
function namesIn(url) {
  const text = readFileSync(new URL(url), 'utf8')
  const names = new Map()
  for (const [, list, path] of text.matchAll(IMPORT)) {
    for (const [name, alias = name] of list.split(',').map((one) => one.trim().split(' as '))) {
      names.set(alias, { from: [new URL(path, url).href, name] })
    }
  }
  for (const code of text.replace(COMMENT_OR_STRING, '').split(/^(?=[a-z])/m)) {
    names.set(DECLARATION.exec(code)?.[1], { code })
  }
  return names
}

test('no read command can reach a request that the console may not send', () => {
  const [files, visited, paths] = [new Map(), new Set(), new Map()]
  const visit = (url, name, path) => {
    if (visited.has(url + name)) return
    visited.add(url + name)
    const { from, code = '' } = files.getOrInsertComputed(url, namesIn).get(name) ?? {}
    if (from !== undefined) visit(...from, path)
    for (const [, request] of code.matchAll(/\bRequestCode\.(\w+)/g)) paths.set(request, path)
    for (const [word] of code.matchAll(/\w+/g)) visit(url, word, `${path} > ${word}`)
  }
  const table = import.meta.resolve('@ringledger/mqadmin/commands')
  const folder = readdirSync(new URL('.', table), { recursive: true }).filter((file) =>
    /^[\w/-]+\.ts$/.test(file),
  )
  const urls = folder.map((file) => new URL(file, table).href)
  for (const name of [...READING, 'namingMissingBrokerGroups']) {
    const declaring = urls.filter((url) => files.getOrInsertComputed(url, namesIn).get(name)?.code)
    assert.ok(declaring.length > 0, `no file of commands declares ${name}`)
    for (const url of declaring) visit(url, name, name)
  }
  visit(import.meta.resolve('./console-app.ts'), 'AnonymousAccess', 'the console')
  assert.match(paths.get('GET_MEMBERS'), / > /)
  const forbidden = [...paths].filter(([request]) => !READ_CODES.has(RequestCode[request]))
  assert.deepEqual(
    forbidden.map((one) => one.join(': ')).filter((line) => !NOT_CALLED.test(line)),
    [],
  )
})

test('only queries are reads, and pulls that neither create a consumer group nor commit', () => {
  const reads = codesOfKind('query', 'lookup').union(new Set([RequestCode.GET_RELAY_STATUS]))
  for (const [name, code] of Object.entries(RequestCode)) {
    if (isRead({ code })) assert.ok(reads.has(code), name)
  }
  const { SUBSCRIPTION, COMMIT_OFFSET } = PullSysFlag
  const pull = (consumerGroup, sysFlag) =>
    isRead({ code: RequestCode.PULL_MESSAGE, ext: { consumerGroup, sysFlag } })
  assert.ok(pull('TOOLS_CONSUMER', SUBSCRIPTION))
  assert.ok(!pull('shop', SUBSCRIPTION))
  assert.ok(!pull('TOOLS_CONSUMER', SUBSCRIPTION | COMMIT_OFFSET))
})
