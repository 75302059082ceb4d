/** The part of the WebAssembly interface that is used here; Node's types have none of it. */

/** Memory that threads share. May be sent to a worker. */
export interface SharedMemory {
  readonly buffer: SharedArrayBuffer
}

/** In pages of 64 KiB. */
interface MemorySize {
  readonly initial: number
  readonly maximum: number
}

interface WebAssemblyInterface {
  readonly Memory: new (size: MemorySize & { readonly shared: true }) => SharedMemory
  readonly Module: new (bytes: Uint8Array) => object
  readonly Instance: new (
    module: object,
    imports: Readonly<Record<string, object>>,
  ) => { readonly exports: object }
}

const { WebAssembly } = globalThis as unknown as { readonly WebAssembly: WebAssemblyInterface }
export const Memory: WebAssemblyInterface['Memory'] = WebAssembly.Memory
export const Module: WebAssemblyInterface['Module'] = WebAssembly.Module
export const Instance: WebAssemblyInterface['Instance'] = WebAssembly.Instance
