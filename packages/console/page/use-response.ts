/** A hook that loads a command's response when a component is shown, and optionally polls it. */
import { useCallback, useEffect, useState } from 'preact/hooks'
import { type Options, type Rejection, read } from './cluster-client.ts'

export interface ResponseState<Response> {
  readonly value: Response | undefined
  readonly error: Rejection | undefined
  /** Reloads now. */
  again(): void
}

/**
 * `everyMs` is the pause between a response and the next request; without it, there is one request.
 * Without a command, there is none.
 */
export function useResponse<Response>(
  command: string | undefined,
  options: Options = {},
  everyMs?: number,
): ResponseState<Response> {
  const key = command && `${command} ${JSON.stringify(options)}`
  return useLoaded(key, (signal) => read<Response>(command ?? '', options, signal), everyMs)
}

/** The same for any requests. They start again when the key changes; without it, there are none. */
export function useLoaded<Response>(
  wantedKey: string | undefined,
  load: (signal: AbortSignal) => Promise<Response>,
  everyMs?: number,
): ResponseState<Response> {
  const [state, setState] = useState<{ value?: Response; error?: Rejection; of: string }>({
    of: '',
  })
  const [turn, setTurn] = useState(0)
  const key = wantedKey ?? ''
  useEffect(() => {
    let isShown = true
    const requests = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    const ask = async (): Promise<void> => {
      if (key === '') return
      try {
        const value = await load(requests.signal)
        if (isShown) setState({ value, of: key })
      } catch (error) {
        // What no longer exists is not shown, whereas an outage leaves the last response.
        const isGone = (error as Rejection).kind === 'missing'
        if (isShown)
          setState((before) => ({
            ...(isGone ? { of: key } : kept(before, key)),
            error: error as Rejection,
          }))
      }
      if (isShown && everyMs !== undefined) timer = setTimeout(ask, everyMs)
    }
    void ask()
    return () => {
      isShown = false
      requests.abort()
      clearTimeout(timer)
    }
  }, [key, turn, everyMs])
  const again = useCallback(() => setTurn((before) => before + 1), [])
  const { value, error } = kept(state, key)
  return { value, error, again }
}

/** Discards a response that belongs to an earlier command or other options. */
function kept<State extends { of: string }>(state: State, key: string): State {
  return state.of === key ? state : ({ of: key } as State)
}
