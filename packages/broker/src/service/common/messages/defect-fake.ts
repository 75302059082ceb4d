/** A defect that strikes when the broker writes a stored message again. */
import { InjectedDefect } from '@ringledger/base'
import { MessageView } from '@ringledger/protocol'

/** `isAffected` gets the body and the topic of the copy. The result removes the defect. */
export function injectDefect(
  isAffected: (body: string, topic: string) => boolean,
  error: () => Error = () => new InjectedDefect('the copy cannot be made'),
): () => void {
  const { copyTo } = MessageView.prototype
  MessageView.prototype.copyTo = function (this: MessageView, topic, queueId) {
    const copy = copyTo.call(this, topic, queueId)
    if (!isAffected(`${this.body}`, topic)) return copy
    copy.encode = () => {
      throw error()
    }
    return copy
  }
  return () => {
    MessageView.prototype.copyTo = copyTo
  }
}
