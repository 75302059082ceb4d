/** A gateway with TLS before a cluster with users, and programs that run against it. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { CLUSTER_NAME, Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { within } from '../harness/eventually.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { awsEnvironment, startGateway } from '../harness/sqs-gateway.ts'
import { runCommand } from '../support/run-command.ts'

export const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
const NODE = { accessKey: 'node', secretKey: 'node-secret' }
const KEYS = { innerClientAuthenticationCredentials: JSON.stringify(NODE) }
const settings = {
  ...STEADY_LEADER,
  ...KEYS,
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
  accessMessageInMemoryMaxRatio: '0',
}

export class SecuredGateway {
  cluster: Cluster
  certPath = ''
  #second: Cluster | undefined
  #endpoint = ''

  async start(groups: number): Promise<void> {
    const cluster = await Cluster.start({ nodes: 1, settings })
    this.cluster = cluster
    const beside = { cluster, name: 'Second' }
    if (groups === 2) this.#second = await Cluster.start({ nodes: 1, settings, beside })
    this.certPath = join(cluster.directory, 'sqs.pem')
    const keyPath = join(cluster.directory, 'sqs.key')
    const kind = '-x509 -newkey rsa:2048 -nodes -subj /CN=sqs -addext subjectAltName=IP:127.0.0.1'
    const files = ['-out', this.certPath, '-keyout', keyPath]
    execFileSync('openssl', ['req', ...kind.split(' '), ...files], { stdio: 'pipe' })
    const gateway = await startGateway(cluster, {
      ...KEYS,
      'tls.server.mode': 'enforcing',
      'tls.test.mode.enable': 'false',
      'tls.server.certPath': this.certPath,
      'tls.server.keyPath': keyPath,
      'tls.enable': 'true',
      // The brokers generate their certificates.
      'tls.client.authServer': 'false',
    })
    this.#endpoint = gateway.endpoint
  }

  async stop(): Promise<void> {
    await Promise.all([this.cluster?.stop(), this.#second?.stop()])
  }

  admin(...words: string[]): Promise<string> {
    return mqadminAt(this.cluster, [...words, '-c', CLUSTER_NAME], ADMIN)
  }

  environmentOf(program, user = ADMIN): NodeJS.ProcessEnv {
    const trust = { AWS_CA_BUNDLE: this.certPath, NODE_EXTRA_CA_CERTS: this.certPath }
    const own = awsEnvironment(this.#endpoint, this.cluster.directory, user)
    return { ...own, ...trust, ...program.env }
  }

  /** Resolves with the lines that the program has printed. */
  async run(program, user = ADMIN): Promise<string[]> {
    const { command, args } = program
    const running = runCommand(command, args, { env: this.environmentOf(program, user) })
    const { code, stdout, stderr } = await within(running, { what: `${args}`, limitMs: 300_000 })
    assert.equal(code, 0, `${stdout}${stderr}`)
    return stdout.trimEnd().split('\n')
  }

  async curl(user, path: string, ...fields: string[]): Promise<string> {
    const signed = ['--aws-sigv4', 'aws:amz:any:sqs', '-u', `${user.accessKey}:${user.secretKey}`]
    const data = fields.flatMap((field) => ['--data-urlencode', field])
    const args = ['-sS', '--cacert', this.certPath, ...signed, `${this.#endpoint}${path}`, ...data]
    return (await this.run({ command: 'curl', args })).join('\n')
  }
}
