/**
 * Operators paste the commands that errors, logs and tools suggest. So every value in such a
 * command goes through `shellWord`, unless it is a constant.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isTest, packageOf, sourceFiles } from './sources.ts'

/** The joint of a string that is continued in the next line. */
const CONCATENATION = /['"`] \+\s+['"`]/g
const COMMAND_STARTS = [
  /\b(mqadmin|mqbroker|mqnamesrv|mqshutdown|ringledger)(?= )/,
  /(?<=: |")ledger(?= [a-z])/,
  /\b(chown|chmod|curl|journalctl|kubectl|lsof|mkdir|mv|rm|rsync|scp|ss|sudo|systemctl)(?= )/,
  /\bexport [A-Z_]+=/,
  // Options to add to the command that has just run.
  /(\bwith:?|:)(?= --[a-z])/,
  // The quick start prepends the program.
  /\b(command|mqadmin)\(`/,
]
/** Up to the punctuation that ends the command, or the end of its string. */
const ARGUMENTS = /(?:\$\{(?:[^{}]|\{[^{}]*\})*\}|(?![,.;:] | {2}|' *[,)}\n]|"[ `]|[`()\n]).)*/
const COMMAND = new RegExp(
  `(?:${COMMAND_STARTS.map(({ source }) => source).join('|')})${ARGUMENTS.source}`,
  'g',
)
/** Scripts for fish and keepalived, which have their own quoting. */
const NOT_SUGGESTED = /\/(shell-completion|keepalived)\.ts$/
/** A name that ends in `Words` holds arguments that are quoted already. */
const SAFE = /^(shellWord\(.*\)|[A-Z][A-Z_]+|\w+Words|.*\.map\(shellWord\)\.join\(' '\))$/s

function unquotedValues(source: string): string[] {
  return [...source.replace(CONCATENATION, '').matchAll(COMMAND)].flatMap(([command]) =>
    [...command.matchAll(/(['"]?)\$\{((?:[^{}]|\{[^{}]*\})*)\}/g)]
      .filter(([, quote, value]) => !SAFE.test(value) || (quote && value.startsWith('shellWord')))
      .map(([, , value]) => `${value} in ${command}`),
  )
}

test('every value in a suggested command is quoted by shellWord', () => {
  const found = sourceFiles()
    .filter(({ path }) => packageOf(path) !== undefined && !isTest(path))
    .filter(({ path }) => !NOT_SUGGESTED.test(path))
    .flatMap(({ path, text, uncommented }) =>
      text.includes('${') ? unquotedValues(uncommented).map((one) => `${path}: ${one}`) : [],
    )
  assert.deepEqual(found, [], 'use shellWord of @ringledger/base')
})

test('unquoted values are noticed, and values in the text around a command are not', () => {
  const count = (source: string) => unquotedValues(source.replaceAll('#', '$')).length
  for (const source of [
    '`list it with: mqadmin deadLetterList -g #{group}, then resend it`',
    '`run mqadmin ` +\n  `topicRoute -n #{shellWord(address)} -t #{topic}`',
    '`run: mqadmin context use #{name}`',
    '`run: mqadmin topicRoute -t "#{shellWord(topic)}"`',
    '`finish it with --from #{path}`',
    '`run: chown -R broker #{directory}`',
    'output.command(`restart #{id}`)',
  ]) {
    assert.equal(count(source), 1, source)
  }
  for (const source of [
    '`#{group} lags: mqadmin consumerProgress -g #{shellWord(group)}, or stop #{group}`',
    '`"mqadmin doctor" found #{count}`',
    '`run: mqadmin store #{FORCE} -c <broker.conf>`',
  ]) {
    assert.equal(count(source), 0, source)
  }
})
