import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AclFile, parseAclFile } from './acl-yaml.ts'

const FILE = `globalWhiteRemoteAddresses:
  - 10.10.103.*

accounts:
  - accessKey: RocketMQ
    secretKey: 0123 4567
    whiteRemoteAddress:
    admin: false
    defaultTopicPerm: DENY
    defaultGroupPerm: SUB
    topicPerms:
      - topicA=DENY
      - topicB = PUB|SUB
      - "%RETRY%groupD=SUB"
    groupPerms:
      # a comment
      - groupC=SUB

  - accessKey: "rocket#2"
    secretKey: 'it''s'
    whiteRemoteAddress: 192.168.1.*
    admin: yes
`

function read(text: string | Buffer): AclFile {
  return parseAclFile('acl.yml', Buffer.from(text))
}

test('values count as they are written', () => {
  const { accounts, openTo, problems, warnings } = read(FILE)
  assert.deepEqual([openTo, problems, warnings], [['10.10.103.*'], [], []])
  assert.deepEqual(accounts, [
    {
      accessKey: 'RocketMQ',
      secretKey: '0123 4567',
      isAdmin: false,
      openTo: '',
      defaultTopic: [],
      defaultGroup: ['SUB'],
      topics: new Map([
        ['topicA', []],
        ['topicB', ['PUB', 'SUB']],
        ['%RETRY%groupD', ['SUB']],
      ]),
      groups: new Map([
        ['groupC', ['SUB']],
        ['groupD', ['SUB']],
      ]),
      place: 'acl.yml:5',
    },
    {
      accessKey: 'rocket#2',
      secretKey: "it's",
      isAdmin: true,
      openTo: '192.168.1.*',
      defaultTopic: undefined,
      defaultGroup: undefined,
      topics: new Map(),
      groups: new Map(),
      place: 'acl.yml:19',
    },
  ])
})

test('files mean the same however they were saved', () => {
  const meant = read(FILE)
  const saved: readonly (readonly [how: string, bytes: Buffer])[] = [
    ['with a byte order mark', Buffer.from(`\ufeff${FILE}`)],
    ['with CRLF', Buffer.from(FILE.replaceAll('\n', '\r\n'))],
    ['with CR', Buffer.from(FILE.replaceAll('\n', '\r'))],
    ['with a comment in GBK', Buffer.from(`# \xd6\xd0\xce\xc4\n${FILE}`, 'latin1')],
    ['with blanks at the ends of lines', Buffer.from(FILE.replaceAll('\n', '  \n'))],
    ['without the last line break', Buffer.from(FILE.trimEnd())],
    ['with a tab before a comment', Buffer.from(FILE.replace('false', 'false\t# no'))],
    ['with quotes', Buffer.from(FILE.replace('topicA=DENY', '"topicA=DENY"'))],
    ['with other names', Buffer.from(FILE.replace('accessKey', 'access_key'))],
    ['in one line', Buffer.from(FILE.replace(/:\n +- 10.10.103.\*/, ': ["10.10.103.*"]'))],
  ]
  for (const [how, bytes] of saved) {
    const { accounts, ...others } = read(bytes)
    const withoutPlace = (file: AclFile) =>
      file.accounts.map((account) => ({ ...account, place: '' }))
    assert.deepEqual(others, { openTo: meant.openTo, problems: [], warnings: [] }, how)
    assert.deepEqual(withoutPlace({ accounts, ...others }), withoutPlace(meant), how)
  }
})

test('a problem is reported with its line, and without a secret', () => {
  const account = 'accounts:\n- accessKey: shop\n  secretKey: Secret-1\n'
  const cases: readonly (readonly [text: string, problem: RegExp])[] = [
    [
      `${account}\tadmin: true\n`,
      /^acl.yml:4: Tabs are not allowed.*; use spaces instead of tabs$/,
    ],
    [
      account.replace('y: s', 'y:\u00a0s'),
      /^acl.yml:2: .*replace the Unicode whitespace character/,
    ],
    [`${account}  topicPerms:\n  - T=PUBSUB\n`, /^acl.yml:5: "PUBSUB" of T is not DENY.*as DENY$/],
    [`${account}  topicPerms:\n  - T\n`, /^acl.yml:5: "T" is not name=permission/],
    [`${account}  defaultTopicPerm: pub\n`, /^acl.yml:4: "pub" of defaultTopicPerm is not DENY/],
    [`${account}  admin: perhaps\n`, /^acl.yml:4: admin must be true or false, not "perhaps"/],
    [`${account}  whiteRemoteAddress: host\n`, /^acl.yml:4: "host" is not a valid address/],
    [`${account}  secretKey: Secret-2\n`, /^acl.yml:4: Map keys must be unique/],
    [
      'globalWhiteRemoteAddresses:\n- 10.0.0.0/8\n',
      /^acl.yml:2: "10.0.0.0\/8" is not a valid address/,
    ],
    ['accounts:\n- accessKey: shop\n', /^acl.yml:2: an account needs accessKey and secretKey/],
    ['accounts:\n- shop\n', /^acl.yml:2: an account must be a mapping of "name: value"/],
    ['accounts:\n  accessKey: shop\n', /^acl.yml:2: accounts must be a list/],
    ['accounts:\n- accessKey: shop\n  secretKey: *Secret-1\n', /a value starts with "\*"/],
    ['accounts:\n- accessKey: shop\n  secretKey: @Secret-1\n', /^acl.yml:3: .*quote values/],
    ['accounts:\n- accessKey: shop\n  secretKey: !Secret-1 x\n', /^acl.yml:3: .*quote values/],
    [['```yaml', account, '```'].join('\n'), /^acl.yml:1: .*remove the Markdown code fence/],
    ['shop\n', /^acl.yml:1: expected "accounts:"/],
  ]
  for (const [text, expected] of cases) {
    const { problems } = read(text)
    assert.match(problems[0] ?? '', expected, text)
    assert.doesNotMatch(problems.join('\n'), /Secret/, text)
  }
  const advice = 'is not UTF-8; save the file as UTF-8'
  const latin = Buffer.from(account.replace('Secret', 'Z\xfcrich'), 'latin1')
  assert.deepEqual(read(latin).problems, [`acl.yml:3: the line ${advice}`])
  assert.deepEqual(read(latin).accounts, [])
  for (const text of [account, `\ufeff${account}`]) {
    assert.deepEqual(read(Buffer.from(text, 'utf16le')).problems, [`acl.yml: the text ${advice}`])
  }
})

test('a DENY without effect is reported with its line', () => {
  for (const line of ['topic*=DENY', 'a,b=DENY', '\u200btopicA=DENY']) {
    assert.match(
      read(FILE.replace('topicA=DENY', line)).warnings.join(),
      /^acl.yml:12: .* matches nothing/,
    )
  }
  assert.match(read(FILE.replace('topicA', 'topicB')).warnings.join(), /^acl.yml:13: .* twice/)
})

test('an unknown name is reported, and an empty file has no accounts', () => {
  const { warnings } = read('accounts:\n- accessKey: a\n  secretKey: b\n  topicPerm: [T=PUB]\n')
  assert.match(
    warnings[0] ?? '',
    /^acl.yml:4: unknown key "topicPerm" is ignored; valid keys are accessKey/,
  )
  for (const text of ['', '# nothing\n', 'accounts:\n', 'accounts: []\n']) {
    assert.deepEqual(read(text), { accounts: [], openTo: [], problems: [], warnings: [] }, text)
  }
})
