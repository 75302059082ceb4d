/** The errors of SQS. Statuses and codes are those of Amazon's service model. */

const LEGACY = 'AWS.SimpleQueueService.'

/** The HTTP status, and the code of the Query protocol if that differs from the type. */
const ERRORS = {
  AccessDenied: [403],
  BatchEntryIdsNotDistinct: [400, `${LEGACY}BatchEntryIdsNotDistinct` as string],
  BatchRequestTooLong: [400, `${LEGACY}BatchRequestTooLong` as string],
  EmptyBatchRequest: [400, `${LEGACY}EmptyBatchRequest` as string],
  IncompleteSignature: [400],
  InternalFailure: [500],
  InvalidAddress: [404],
  InvalidAttributeName: [400],
  InvalidAttributeValue: [400],
  InvalidBatchEntryId: [400, `${LEGACY}InvalidBatchEntryId` as string],
  InvalidMessageContents: [400],
  InvalidParameterValue: [400],
  MalformedQueryString: [404],
  MissingAction: [400],
  MissingAuthenticationToken: [403],
  MissingParameter: [400],
  QueueDoesNotExist: [400, `${LEGACY}NonExistentQueue` as string],
  QueueNameExists: [400, 'QueueAlreadyExists'],
  ReceiptHandleIsInvalid: [404],
  RequestEntityTooLarge: [413],
  RequestExpired: [400],
  RequestThrottled: [403],
  ResourceNotFoundException: [404],
  SerializationException: [400],
  ServiceUnavailable: [503],
  SignatureDoesNotMatch: [403],
  TooManyEntriesInBatchRequest: [400, `${LEGACY}TooManyEntriesInBatchRequest` as string],
  UnsupportedOperation: [400, `${LEGACY}UnsupportedOperation` as string],
} as const

export type ErrorType = keyof typeof ERRORS

const MAX_QUOTED_LENGTH = 100

export class SqsError extends Error {
  override readonly name = 'SqsError'
  readonly type: ErrorType
  readonly status: number
  readonly queryCode: string

  constructor(type: ErrorType, message: string) {
    super(message)
    const [status, queryCode = type] = ERRORS[type]
    this.type = type
    this.status = status
    this.queryCode = queryCode
  }

  get fault(): 'Sender' | 'Receiver' {
    return this.status < 500 ? 'Sender' : 'Receiver'
  }
}

export function invalid(message: string): SqsError {
  return new SqsError('InvalidParameterValue', message)
}

export function unavailable(message: string): SqsError {
  return new SqsError('ServiceUnavailable', message)
}

export function isError(error: unknown, type: ErrorType): error is SqsError {
  return error instanceof SqsError && error.type === type
}

/** A client's text for an error message. */
export function quoted(text: string): string {
  const isLong = text.length > MAX_QUOTED_LENGTH
  return JSON.stringify(isLong ? `${text.slice(0, MAX_QUOTED_LENGTH)}…` : text)
}
