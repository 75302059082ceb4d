/** What the kubelet does for a pod with one container: volumes, restarts, probes, status, stop. */
import {
  chmodSync,
  chownSync,
  copyFileSync,
  mkdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../harness/eventually.ts'
import { call, pathOf, type Resource, SERVER } from './api.ts'
import { Container, type ContainerSpec, type Mount } from './container.ts'
import { NODE_ADDRESS, type NodeNetwork } from './node-network.ts'
import { startProbe } from './probe.ts'

const now = (): string => new Date().toISOString()

export class Pod {
  readonly #pod: Resource
  readonly #spec: Resource
  readonly #node: string
  readonly #network: NodeNetwork
  readonly #name: string
  readonly #directory: string
  readonly #address: string
  readonly #finished: Promise<void>
  #container: Container | undefined
  #state: Resource = { waiting: { reason: 'ContainerCreating' } }
  #phase = 'Pending'
  #ready = { status: 'False', lastTransitionTime: now() }
  #restarts = 0
  #isStopping = false
  #reported: Promise<unknown> = Promise.resolve()

  /** `node`: the directory of the node. */
  constructor(pod: Resource, node: string, network: NodeNetwork) {
    const { metadata, spec } = pod
    if (spec.initContainers || spec.containers.length > 1) throw new Error('one container only')
    this.#pod = pod
    this.#spec = spec.containers[0]
    this.#node = node
    this.#network = network
    this.#name = `${metadata.name}.${metadata.uid.slice(0, 8)}`
    this.#directory = join(node, 'pods', this.#name)
    mkdirSync(this.#directory, { recursive: true })
    const link = join(node, 'pods', metadata.name)
    rmSync(link, { force: true })
    symlinkSync(this.#name, link)
    this.#address = network.join(this.#name, metadata.name)
    this.#finished = this.#run()
  }

  /** Stops the container as for a deletion, and then deletes the pod. */
  async stop(graceSeconds: number): Promise<void> {
    if (this.#isStopping) return
    this.#isStopping = true
    this.#log('stops')
    const limit = setTimeout(() => this.#container?.signal('SIGKILL'), graceSeconds * 1000)
    const hook = this.#spec.lifecycle?.preStop
    if (hook) await this.#container?.exec(hook.exec.command)
    await this.#container?.signal('SIGTERM')
    await this.#finished
    clearTimeout(limit)
    const preconditions = { uid: this.#pod.metadata.uid }
    await call('DELETE', pathOf(this.#pod, 'pods'), { gracePeriodSeconds: 0, preconditions })
  }

  async #run(): Promise<void> {
    const spec = await this.#containerSpec()
    let exitCode = 137
    while (!this.#isStopping) {
      exitCode = await this.#runOnce(spec)
      if (this.#pod.spec.restartPolicy === 'Never' || this.#isStopping) break
      // The kubelet would hide it with a restart.
      if (exitCode !== 0) throw new Error(`${this.#name} crashed: see ${this.#directory}/log`)
      this.#restarts++
    }
    this.#network.leave(this.#name)
    this.#phase = exitCode === 0 ? 'Succeeded' : 'Failed'
    this.#state = { terminated: { exitCode, finishedAt: now() } }
    await this.#report()
  }

  async #runOnce(spec: ContainerSpec): Promise<number> {
    const container = new Container(spec)
    const probes = new AbortController()
    const { readinessProbe, livenessProbe } = this.#spec
    const probe = (kind: Resource, onResult: (isGood: boolean) => void): void =>
      startProbe(kind, this.#spec, this.#address, probes.signal, onResult)
    this.#container = container
    this.#phase = 'Running'
    this.#state = { running: { startedAt: now() } }
    this.#log(`runs ${this.#spec.image} at ${this.#address}`)
    void this.#report()
    if (readinessProbe) probe(readinessProbe, (isGood) => this.#setReady(isGood))
    else this.#setReady(true)
    if (livenessProbe) {
      probe(livenessProbe, (isGood) => isGood || this.#isStopping || container.signal('SIGTERM'))
    }
    const exitCode = await container.exited
    probes.abort()
    this.#container = undefined
    this.#log(`exited with ${exitCode}`)
    this.#setReady(false)
    return exitCode
  }

  #setReady(isReady: boolean): void {
    const status = isReady ? 'True' : 'False'
    if (status === this.#ready.status) return
    this.#ready = { status, lastTransitionTime: now() }
    this.#log(isReady ? 'is ready' : 'is not ready')
    void this.#report()
  }

  #report(): Promise<unknown> {
    const { name, image } = this.#spec
    const ready = this.#ready.status === 'True'
    const status = {
      phase: this.#phase,
      hostIP: NODE_ADDRESS,
      podIP: this.#address,
      podIPs: [{ ip: this.#address }],
      conditions: [
        { type: 'PodScheduled', status: 'True' },
        { type: 'Ready', ...this.#ready },
      ],
      containerStatuses: [
        { name, image, imageID: image, ready, restartCount: this.#restarts, state: this.#state },
      ],
    }
    const path = `${pathOf(this.#pod, 'pods')}/status`
    const patch = { metadata: { uid: this.#pod.metadata.uid }, status }
    this.#reported = this.#reported.then(() => call('PATCH', path, patch))
    return this.#reported
  }

  async #containerSpec(): Promise<ContainerSpec> {
    const { spec, metadata } = this.#pod
    const env: Record<string, string> = {
      KUBERNETES_SERVICE_HOST: NODE_ADDRESS,
      KUBERNETES_SERVICE_PORT: new URL(SERVER).port,
    }
    for (const variable of this.#spec.env ?? []) env[variable.name] = await this.#valueOf(variable)
    const root = join(this.#node, 'images', this.#spec.image)
    const mounts: Mount[] = []
    for (const { name, mountPath, readOnly } of this.#spec.volumeMounts) {
      const volume = spec.volumes.find((one: Resource) => one.name === name)
      mounts.push({ from: await this.#volume(volume), to: mountPath, isReadOnly: readOnly })
      const parent = mountPath.startsWith('/etc/') ? this.#node : root
      mkdirSync(join(parent, mountPath), { recursive: true })
    }
    return {
      directory: this.#directory,
      root,
      networkNamespace: this.#name,
      hostName: spec.hostname ?? metadata.name,
      userId: spec.securityContext.runAsUser,
      mounts,
      env,
      command: this.#spec.command.map((word: string) =>
        word.replace(/\$\((\w+)\)/g, (whole, name) => env[name] ?? whole),
      ),
    }
  }

  async #valueOf({ value, valueFrom }: Resource): Promise<string> {
    if (valueFrom === undefined) return value
    const { fieldRef, secretKeyRef } = valueFrom
    if (fieldRef) return this.#pod.metadata[fieldRef.fieldPath.replace('metadata.', '')]
    return atob((await this.#get('secrets', secretKeyRef.name)).data[secretKeyRef.key] ?? '')
  }

  /** Returns its directory. Unlike the kubelet, this does not update the files of a Secret. */
  async #volume({ name, secret, projected, persistentVolumeClaim }: Resource): Promise<string> {
    const claim =
      persistentVolumeClaim &&
      (await this.#get('persistentvolumeclaims', persistentVolumeClaim.claimName))
    const path = claim
      ? join(this.#node, 'volumes', claim.spec.volumeName)
      : join(this.#directory, name)
    const { fsGroup = 0 } = this.#pod.spec.securityContext
    if (mkdirSync(path, { recursive: true })) chownSync(path, 0, fsGroup)
    chmodSync(path, claim ? 0o2770 : 0o777)
    if (projected) await this.#writeServiceAccount(path)
    if (secret === undefined) return path
    const { data } = await this.#get('secrets', secret.secretName)
    for (const item of secret.items ?? Object.keys(data).map((key) => ({ key, path: key }))) {
      const file = join(path, item.path)
      writeFileSync(file, Buffer.from(data[item.key], 'base64'), { mode: secret.defaultMode })
      chownSync(file, 0, fsGroup)
    }
    return path
  }

  /** The only projected volume is the one that Kubernetes adds for access to its API. */
  async #writeServiceAccount(directory: string): Promise<void> {
    const account = pathOf(this.#pod, 'serviceaccounts', this.#pod.spec.serviceAccountName)
    const { status } = await call('POST', `${account}/token`, { spec: {} })
    writeFileSync(join(directory, 'token'), status.token)
    copyFileSync(join(this.#node, 'certificates/apiserver.crt'), join(directory, 'ca.crt'))
  }

  #get(kind: string, name: string): Promise<Resource> {
    const path = pathOf(this.#pod, kind, name)
    return eventually(() => call('GET', path), { what: path, pauseMs: 500 })
  }

  #log(text: string): void {
    console.log(now(), this.#name, text)
  }
}
