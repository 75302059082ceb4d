/** Reads and writes a `Resource`, for code that handles protobuf messages field by field. */
import { type Fields, type MessageWriter, proto, readName } from '@ringledger/grpc'

const RESOURCE = proto.numbers('Resource')

export function nameIn(fields: Fields): string {
  const resource = fields.inside()
  let name = ''
  while (resource.next()) {
    if (resource.number === RESOURCE.name)
      name = readName(fields.bytes, resource.start, resource.end)
  }
  return name
}

export function writeResource(writer: MessageWriter, field: number, name: string): MessageWriter {
  const from = writer.sizeBytes
  return writer.text(RESOURCE.name, name).wrap(field, from)
}
