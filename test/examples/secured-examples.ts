/**
 * The programs of the client guides, with the changes that the manual names for a cluster with
 * users and TLS. Invariant: a change that matches nothing fails, so no program stays unsecured.
 */
import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Program } from '../harness/client-driver.ts'
import {
  CACHE,
  exampleDirectory,
  goExample,
  guideOf,
  javaExample,
  nodeExample,
} from './client-examples.ts'

export interface SecuredExample {
  readonly name: string
  /** The text with its `mqadmin` commands. */
  readonly guide: string
  readonly consumerGroups: readonly string[]
  readonly program: Program
  /** Its working directory, with its changed sources. */
  readonly sources: string
  /** It has no TLS of its own. */
  readonly needsRelay?: true
}

/** A file, and a replacement in it. */
type Change = readonly [string, RegExp, string]

/** The user of docs/operate/three-servers.md. */
const [USER, SECRET] = ['shop', 'a secret']
export const CA_PATH = '/etc/ringledger/tls/ca.pem'
const HOME = '/tmp'
const ACL = 'org.apache.rocketmq.acl.common'
const HOOK = `new ${ACL}.AclClientRPCHook(new ${ACL}.SessionCredentials("${USER}", "${SECRET}"))`
const PROVIDER = `new org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider("${USER}", "${SECRET}")`

const keysOf = (prefix: string): string[] => [
  `${prefix}.access-key=${USER}`,
  `${prefix}.secret-key=${SECRET}`,
]
const properties = (...lines: string[]): Change => [
  'application.properties',
  /$/,
  `${lines.join('\n')}\n`,
]

interface JavaGuide {
  readonly groups: string
  readonly changes: readonly Change[]
  /** For the JVM, beside those for TLS. */
  readonly options?: readonly string[]
}

const JAVA_GUIDES: Readonly<Record<string, JavaGuide>> = {
  java: {
    groups: 'java-events java-orders',
    changes: [['Example.java', /(new \w+MQ\w+\("[\w-]+")\)/g, `$1, ${HOOK})`]],
  },
  spring: {
    groups: 'spring-events spring-orders',
    options: ['-Dio.netty.handler.ssl.defaultEndpointVerificationAlgorithm=NONE'],
    changes: [
      properties(
        ...keysOf('rocketmq.producer'),
        ...keysOf('rocketmq.consumer'),
        'rocketmq.producer.tls-enable=true',
      ),
      ['Example.java', /@RocketMQMessageListener\(/g, '$&tlsEnable = "true",'],
    ],
  },
  'spring-cloud-stream': {
    groups: 'stream-events stream-orders',
    changes: [properties(...keysOf('spring.cloud.stream.rocketmq.binder'))],
  },
  grpc: {
    groups: 'grpc-events grpc-orders',
    changes: [
      [
        'Example.java',
        /\.enableSsl\(false\)/,
        `.enableSsl(true).setCredentialProvider(${PROVIDER})`,
      ],
    ],
  },
  'spring-grpc': {
    groups: 'boot-events boot-orders boot-reminders boot-payments',
    changes: [properties(...keysOf('rocketmq.producer'), ...keysOf('rocketmq.push-consumer'))],
  },
}

const NODE_CHANGES: readonly Change[] = [
  ['messaging.js', /'@ringledger\/messaging'/, "'ringledger/messaging'"],
  [
    'messaging.js',
    /await connect\(\{/,
    `$& credentials: { accessKey: '${USER}', secretKey: '${SECRET}' }, tls: true,`,
  ],
  [
    'main.js',
    /const options = \{/,
    `$& sslEnabled: true, sessionCredentials: { accessKey: '${USER}', accessSecret: '${SECRET}' },`,
  ],
]
const GO_CHANGE: Change = [
  'main.go',
  /(\w+)\.WithNameServer\(nameServers\),/g,
  `$& $1.WithCredentials(primitive.Credentials{AccessKey: "${USER}", SecretKey: "${SECRET}"}),`,
]

/** Builds them. `tlsOptions`: those of docs/operate/tls.md for Java. */
export function securedExamples(tlsOptions: readonly string[]): SecuredExample[] {
  const java = Object.entries(JAVA_GUIDES).map(([name, { groups, changes, options = [] }]) => {
    const sources = changed(name, changes)
    const { command, args } = javaExample(name, HOME, sources)
    const program = {
      command,
      args: name.includes('grpc') ? args : [...tlsOptions, ...options, ...args],
    }
    return { name, guide: guideOf(name), consumerGroups: groups.split(' '), program, sources }
  })
  const [node, go] = [changed('nodejs', NODE_CHANGES), changed('go', [GO_CHANGE])]
  const env = { NODE_EXTRA_CA_CERTS: CA_PATH, HOME }
  return [
    ...java,
    {
      name: 'messaging',
      guide: guideOf('nodejs'),
      consumerGroups: ['billing', 'shipping'],
      program: { command: 'node', args: ['messaging.js'], env },
      sources: node,
    },
    {
      name: 'nodejs-grpc',
      guide: guideOf('nodejs-grpc'),
      consumerGroups: ['node-events', 'node-orders'],
      program: { ...nodeExample(HOME, node), env },
      sources: node,
    },
    {
      name: 'go',
      guide: guideOf('go'),
      consumerGroups: ['go-events', 'go-orders'],
      program: goExample(go),
      sources: go,
      needsRelay: true,
    },
  ]
}

function changed(name: string, changes: readonly Change[]): string {
  const directory = exampleDirectory(name)
  const files = readdirSync(directory, { withFileTypes: true }).filter((one) => one.isFile())
  const paths = files.map((file) => join(directory, file.name))
  const parent = CACHE.once(`secured-${name}`, [...paths, import.meta.filename], (made) => {
    for (const file of files) cpSync(join(directory, file.name), join(made, name, file.name))
    for (const [file, pattern, replacement] of changes) {
      const text = readFileSync(join(made, name, file), 'utf8')
      assert.notEqual(text.search(pattern), -1, `${name}/${file} lacks ${pattern}`)
      writeFileSync(join(made, name, file), text.replace(pattern, replacement))
    }
  })
  return join(parent, name)
}
