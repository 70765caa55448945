/** Reads a route once, for questions that are too costly to repeat. */
import { useSignal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { type Outcome, request } from "./request.ts";
import { token } from "./token.ts";

/** Returns undefined until the response arrives. Asks again for another path or token. */
export function useAnswer<T>(path: string): Outcome<T> | undefined {
  const outcome = useSignal<Outcome<T> | undefined>(undefined);
  useLayoutEffect(() => {
    const left = new AbortController();
    outcome.value = undefined;
    void request<T>("GET", path).then((result) => {
      if (!left.signal.aborted) outcome.value = result;
    });
    return () => left.abort();
  }, [path, token.value]);
  return outcome.value;
}
