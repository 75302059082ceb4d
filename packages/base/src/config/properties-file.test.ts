import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { formatProperties, parseProperties, withValues } from './properties-file.ts'

function parse(text: string) {
  return parseProperties(Buffer.from(text))
}

function pairs(text: string): string[] {
  const { entries, problems } = parse(text)
  assert.deepEqual(problems, [])
  return entries.map(({ key, value, line }) => `${line} ${key}=${value}`)
}

test('comments, separators, blanks and line ends', () => {
  const text =
    '# a comment \\\n! another\r\n\r\n  listenPort = 10911  \rbrokerName:b-1\nbrokerIP1 10.0.0.1\nempty\nlast=x=y#z'
  assert.deepEqual(pairs(text), [
    '4 listenPort=10911',
    '5 brokerName=b-1',
    '6 brokerIP1=10.0.0.1',
    '7 empty=',
    '8 last=x=y#z',
  ])
})

test('a byte order mark is no part of the first key', () => {
  assert.deepEqual(pairs('\ufefflistenPort=1'), ['1 listenPort=1'])
})

test('a continued line keeps the number of its first line', () => {
  const text =
    'dLegerPeers=n0-a:1;\\\n   n1-b:2;\\\r\n\tn2-c:3\npath=C:\\\\store\\\\\nnext=1\nopen=a\\'
  assert.deepEqual(pairs(text), [
    '1 dLegerPeers=n0-a:1;n1-b:2;n2-c:3',
    '4 path=C:\\store\\',
    '5 next=1',
    '6 open=a',
  ])
})

test('escapes', () => {
  assert.deepEqual(pairs('a\\=b\\ c=d\\:e\\u0041\\#'), ['1 a=b c=d:eA#'])
  assert.deepEqual(pairs('name=Zürich'), ['1 name=Zürich'])
})

test('what Java would silently misread is a problem', () => {
  assert.match(parse('x=1\ndir=D:\\rocketmq').problems[0]!.message, /control character/)
  assert.equal(parse('x=1\ndir=D:\\rocketmq').problems[0]!.line, 2)
  assert.match(parse('a=\\u12g4').problems[0]!.message, /four hexadecimal/)
  const latin1 = parseProperties(Buffer.from('a=1\nname=Z\xfcrich', 'latin1'))
  assert.match(latin1.problems[0]!.message, /not UTF-8/)
  assert.equal(latin1.problems[0]!.line, 2)
  assert.deepEqual(latin1.entries, [{ key: 'a', value: '1', line: 1 }])
})

test('the encoding of a comment does not matter, that of a setting does', () => {
  // "中文" in GBK, whose bytes are not UTF-8.
  const gbk = Buffer.from([0xd6, 0xd0, 0xce, 0xc4])
  const text = Buffer.from('\nlistenPort=1   # ')
  const file = parseProperties(Buffer.concat([Buffer.from('# '), gbk, text, gbk]))
  assert.deepEqual(file.problems, [])
  assert.deepEqual(
    file.entries.map(({ key, value, line }) => [key, value, line]),
    [['listenPort', '1', 2]],
  )
  const name = parseProperties(Buffer.concat([Buffer.from('# ok\nbrokerName='), gbk]))
  assert.equal(name.problems.length, 1)
  assert.match(name.problems[0]!.message, /the line is not UTF-8/)
  assert.equal(name.problems[0]!.line, 2)
})

test('a setting that is indented in another code page is a problem, and prose is a comment', () => {
  const read = (text) => parseProperties(Buffer.from(text, 'latin1'))
  // An ideographic space in GBK, and a no-break space in Latin-1.
  for (const text of ['\xa1\xa1listenPort=1', '\xa0listenPort: 1', 'listenPort\xa0=1']) {
    const { entries, problems } = read(text)
    assert.deepEqual(entries, [])
    assert.match(problems[0]!.message, /the line is not UTF-8/)
  }
  const { entries, problems } = read('\xd6\xd0\xce\xc4 48\n//\xd6\xd0=1\na=1')
  assert.deepEqual([entries, problems], [[{ key: 'a', value: '1', line: 3 }], []])
})

test('UTF-16 gets one error, and is neither read nor changed', () => {
  for (const text of ['# 注释\r\nlistenPort=1\r\nbrokerName=b-1\r\n', 'a=1', '#\n']) {
    for (const mark of ['\ufeff', '']) {
      const little = Buffer.from(mark + text, 'utf16le')
      for (const bytes of [little, Buffer.from(little).swap16()]) {
        const problems = [{ line: 1, message: 'the text is not UTF-8; save the file as UTF-8' }]
        assert.deepEqual(parseProperties(bytes), { entries: [], problems, warnings: [] })
        assert.throws(() => withValues(bytes, new Map([['a', '2']])), /not UTF-8/)
      }
    }
  }
})

test('quotes and a comment behind a value are no part of it, unless they are escaped', () => {
  const cases = [
    ['"/data/store"', '/data/store', /quotes are ignored/],
    ["'/data/store'", '/data/store', /quotes are ignored/],
    ['“broker-a”', 'broker-a', /quotes are ignored/],
    ['0   # master', '0', /"# master" is read as a comment/],
    ['#none', '#none', undefined],
    [' #none', '', /"#none" is read as a comment/],
    ['"/data #1" # old', '/data #1', /quotes are ignored/],
    ['/data/a#b', '/data/a#b', undefined],
    ['/data/a \\#b', '/data/a #b', undefined],
    ['\\"x\\"', '"x"', undefined],
    ['"x', '"x', undefined],
  ] as const
  for (const [written, value, note] of cases) {
    const { entries, problems, warnings } = parse(`a=1\nkey=${written}`)
    assert.deepEqual(problems, [])
    assert.equal(entries[1]!.value, value, written)
    assert.equal(warnings[0]?.line, note && 2, written)
    if (note !== undefined) assert.match(warnings[0]!.message, note)
  }
  assert.equal(parse('dir="/data"').entries[0]!.literal, '"/data"')
})

test('a backslash that swallows the next setting or a comment is a problem', () => {
  const { problems } = parse('a=1\ndir=/data/store\\\nlistenPort = 10911\nb=2')
  assert.equal(problems[0]!.line, 2)
  assert.match(problems[0]!.message, /makes line 3 \("listenPort = 10911"\) part of its value/)
  assert.equal(parse('peers=n0-a:1;\\\n#n1-b:1;\\\nn2-c:1').problems.length, 1)
  assert.deepEqual(parse('dir=/data/store\\\n\nlistenPort=1').problems, [])
})

test('a backslash before a letter is reported as dropped', () => {
  const { entries, warnings } = parse('dir=/data\\store')
  assert.equal(entries[0]!.value, '/datastore')
  assert.match(warnings[0]!.message, /"\\s" means "s" in this format/)
})

test('text that can be no setting is a comment', () => {
  const text =
    '<!--\n  Licensed = to\n-->\n// a=1\n;b=2\n文件保留时间，默认48小时\nfileReservedTime=48'
  const { entries, problems, warnings } = parse(text)
  assert.deepEqual(problems, [])
  assert.deepEqual(
    entries.map(({ key, line }) => `${line} ${key}`),
    ['7 fileReservedTime'],
  )
  assert.deepEqual(
    warnings.map(({ line }) => line),
    [4, 5, 6],
  )
  assert.equal(parse('<!-- never closed\nlistenPort=1').entries.at(-1)!.key, 'listenPort')
})

test('blanks that come with copied text are blanks', () => {
  assert.deepEqual(pairs('\u3000listenPort\u00a0=\u00a010911\u3000\n\u200bbrokerId=0'), [
    '1 listenPort=10911',
    '2 brokerId=0',
  ])
})

test('what is written reads back', async () => {
  const text = fc.string({ maxLength: 20 }).filter((part) => !/[\r\n\f\t\ufeff]/.test(part))
  const key = text.filter((part) => part.trim() !== '' && part === part.trim())
  await fc.assert(
    fc.property(
      fc.array(
        fc.tuple(
          key,
          text.map((part) => part.trim()),
        ),
      ),
      (entries) => {
        const back = parse(formatProperties(entries)).entries
        assert.deepEqual(
          back.map(({ key, value }) => [key, value]),
          entries,
        )
      },
    ),
  )
})

test('no bytes make the reader throw', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      assert.ok(Array.isArray(parseProperties(bytes).entries))
    }),
  )
})

const change = (text, values) =>
  withValues(Buffer.from(text), new Map(Object.entries(values))).toString()

test('a changed value leaves the rest of its file as it was', () => {
  const file =
    '# ours\r\n\r\nfileReservedTime = 72   # three days\r\ndeleteWhen="04"\r\nlistenPort:1'
  assert.equal(
    change(file, { fileReservedTime: '48', deleteWhen: '05' }),
    file.replace('72', '48').replace('04', '05'),
  )
  assert.equal(change(file, { listenPort: '1' }), file)
  assert.equal(change(file, { traceOn: 'true' }), `${file}\r\ntraceOn=true\r\n`)
})

test('the line that counts is changed, with all that belongs to it', () => {
  assert.equal(change('a=1\na=1\n#a=1\n', { a: '2' }), 'a=1\na=2\n#a=1\n')
  assert.equal(change('a=1;\\\n  2;\\\n  3\nb=1\n', { a: '4', b: '2' }), 'a=4\nb=2\n')
  assert.equal(change('a\nb=\nc= # none\n', { a: '1', b: '2', c: '3' }), 'a=1\nb=2\nc=3 # none\n')
  assert.equal(change('open=a\\', { b: '1' }), 'open=a\\\n\nb=1\n')
})

test('a file keeps its byte order mark and the bytes of its comments when a value changes', () => {
  const changed = (text, value) =>
    withValues(Buffer.from(text, 'latin1'), new Map([['a', value]])).toString('latin1')
  const [mark, gbk] = ['\xef\xbb\xbf', '\xd6\xd0\xce\xc4']
  assert.equal(changed(`#${gbk}\na=1 # ${gbk}\n`, '2'), `#${gbk}\na=2 # ${gbk}\n`)
  assert.equal(changed(`${mark}a=1 # ${gbk}`, '中'), `${mark}a=\\u4e2d # ${gbk}`)
  assert.equal(changed(`${mark}a=1;\\\n2\n`, '3'), `${mark}a=3\n`)
  assert.equal(changed(`#${gbk}\n`, '“😀'), `#${gbk}\na=\\u201c\\ud83d\\ude00\n`)
  assert.equal(change('\u3000a\u00a0=“丠” # 注释', { a: '2' }), '\u3000a\u00a0=“2” # 注释')
})

test('whatever the file, the changed values are read back, and all others as before', async () => {
  const pieces = [
    'a',
    'b',
    'c',
    '=',
    ':',
    ' ',
    '\\',
    '\n',
    '\r\n',
    '#',
    '"',
    "'",
    '1',
    '中',
    '\ufeff',
    '\u3000',
    'a=1',
    '\nb=1',
    '\\\n',
  ]
  const text = fc.array(fc.constantFrom(...pieces), { maxLength: 25 })
  const value = fc.constantFrom('', '1', '04;16', 'x y', '"q"', '#', 'a\\b', "'", 'x\nb=2', '“中”')
  const read = (bytes) =>
    new Map(parseProperties(bytes).entries.map(({ key, value }) => [key, value]))
  const sorted = (values) => [...values].sort()
  await fc.assert(
    fc.property(text, fc.dictionary(fc.constantFrom('a', 'b'), value), (parts, wanted) => {
      const bytes = Buffer.from(parts.join(''))
      const values = Object.entries(wanted)
      const after = withValues(bytes, new Map(values))
      assert.deepEqual(
        sorted(read(after)),
        sorted(new Map([...read(bytes), ...values])),
        JSON.stringify([bytes.toString(), after.toString()]),
      )
    }),
    { numRuns: 5_000 },
  )
})
