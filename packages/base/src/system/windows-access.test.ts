import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { IS_WINDOWS } from '../platform.ts'
import { makePrivateOnWindows } from './windows-access.ts'

const directory = mkdtempSync(join(tmpdir(), 'windows-'))
after(() => rmSync(directory, { recursive: true }))
process.env.SystemRoot = 'D:\\Win'
const ACCOUNT = '"host\\s-1-1-0","S-1-5-21-1-2-3-1001"\r\n'

test('a new directory is closed to other users, and one with entries is left alone', () => {
  const store = join(directory, 'a', 'my store')
  const calls: string[][] = []
  const run = (path: string, words: readonly string[]): string => {
    calls.push([path, ...words])
    return ACCOUNT
  }
  makePrivateOnWindows(store, run)
  writeFileSync(join(store, 'log'), '')
  makePrivateOnWindows(store, run)
  assert.deepEqual(calls, [
    ['D:\\Win\\System32\\whoami.exe', '/user', '/fo', 'csv', '/nh'],
    [
      ...['D:\\Win\\System32\\icacls.exe', store, '/inheritance:r', '/grant:r'],
      ...['*S-1-5-21-1-2-3-1001:(OI)(CI)F', '*S-1-5-18:(OI)(CI)F', '*S-1-5-32-544:(OI)(CI)F'],
    ],
  ])
})

test('a directory that cannot be closed is rejected, also at the next attempt', () => {
  const denied = (path: string): string =>
    path.endsWith('whoami.exe') ? ACCOUNT : assert.fail('Access is denied.')
  for (const [run, message] of [
    [denied, /Access is denied.*NTFS/],
    [() => '', /no SID/],
  ] as const) {
    const attempt = (): void => makePrivateOnWindows(join(directory, 'b'), run)
    assert.throws(attempt, { code: 'BAD_CONFIG', message })
  }
})

test('other systems need nothing', { skip: IS_WINDOWS }, () => {
  makePrivateOnWindows(join(directory, 'c'))
  assert.equal(existsSync(join(directory, 'c')), false)
})
