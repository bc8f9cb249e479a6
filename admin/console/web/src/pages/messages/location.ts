import { api, call, type Schema } from '../../api/client'
import { topicName } from '../../api/names'

/** A MessageLocation identifies a stored message. */
export type MessageLocation = Pick<Schema['Message'], 'topic' | 'partition' | 'offset'>

/** A message has the same path in the console and in the API. */
export const messagePath = ({ topic, partition, offset }: MessageLocation) => [
  'topics',
  topicName(topic),
  'messages',
  String(partition),
  String(offset),
]

/** readMessage fetches the full message. Lists contain only a prefix of each body. */
export function readMessage({ topic, partition, offset }: MessageLocation, signal?: AbortSignal) {
  const params = { path: { topic, partition, offset }, query: { decode: 'text' as const } }
  return call(api.GET('/topics/{topic}/messages/{partition}/{offset}', { params, signal }))
}
