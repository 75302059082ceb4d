/** What the writer thread needs, so that it loads no more of the store. */
export { StoreWriter } from './store/writer/store-writer.ts'
export { WriterServer } from './store/writer/writer-port.ts'
