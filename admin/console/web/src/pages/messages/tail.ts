import { useEffect, useState } from 'preact/hooks'
import { api, call, type Schema } from '../../api/client'
import { refreshMs, type Query } from '../../api/hooks'
import { pageLimits, type MessageQuery } from './search'

interface Tail extends Query<Schema['Message'][]>, Pick<Schema['MessagePage'], 'undecodable' | 'firstUndecodable'> {
  skipped?: boolean
}

const maxMessages = 200
const longPollMs = 20_000
const pauseMs = 500

/** useTail follows a topic, newest first. It skips to the end when it lags, so a busy topic causes two reads per second. */
export function useTail(topic: string, filters: MessageQuery) {
  const [state, setState] = useState<Tail>({ loading: true })

  useEffect(() => {
    const abort = new AbortController()
    const { signal } = abort
    let after: string | undefined

    async function read() {
      const following = after !== undefined
      const query = { ...filters, ...pageLimits, ...(following && { after, limit: maxMessages, waitMs: longPollMs }) }
      const page = await call(api.GET('/topics/{topic}/messages', { params: { path: { topic }, query }, signal }))
      const behind = following && page.more && (page.exhausted || page.messages.length === maxMessages)
      after = behind ? undefined : page.next
      setState((old) => ({
        loading: false,
        skipped: old.skipped || behind,
        undecodable: (following ? (old.undecodable ?? 0) : 0) + (page.undecodable ?? 0),
        firstUndecodable: (following ? old.firstUndecodable : undefined) ?? page.firstUndecodable,
        data: [...page.messages.toReversed(), ...(following ? (old.data ?? []) : [])].slice(0, maxMessages),
      }))
    }

    async function follow() {
      while (!signal.aborted) {
        let pause = pauseMs
        try {
          if (!document.hidden) await read()
        } catch (error) {
          if (!signal.aborted) setState((old) => ({ ...old, loading: false, error: error as Error }))
          pause = refreshMs
        }
        await new Promise((resolve) => setTimeout(resolve, pause))
      }
    }

    void follow()
    return () => abort.abort()
  }, [topic, JSON.stringify(filters)])

  return state
}
