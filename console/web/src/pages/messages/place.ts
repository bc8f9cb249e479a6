import { api, call, type Schema } from '../../api/client'

/** A Place identifies a stored message. */
export type Place = Pick<Schema['Message'], 'topic' | 'partition' | 'offset'>

/** A message has the same path in the console and in the API. */
export const messagePath = ({ topic, partition, offset }: Place) => ['topics', topic, 'messages', String(partition), String(offset)]

/** readMessage gets the whole message. Lists have only the beginning of each body. */
export function readMessage({ topic, partition, offset }: Place, signal?: AbortSignal) {
  return call(api.GET('/topics/{topic}/messages/{partition}/{offset}', { params: { path: { topic, partition, offset } }, signal }))
}
