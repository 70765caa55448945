/**
 * Selects the items of a list for which a filter holds. The work is the product of the filter and the list, so it is counted,
 * limited, and done in slices. All long filters of a process wait in one queue, and other requests are served between two slices.
 *
 * A unit of work is one step of a pattern on one character, which takes up to 35 ns.
 */
import { regexSliceWork } from "../../../registry/index.ts";
import { turn } from "../../blocking/turns.ts";
import type { ApiRequest } from "../../http/request.ts";
import type { Filter } from "./evaluate.ts";
import { filterWorkMax, invalidFilter } from "./expression.ts";

/** The work to build the JSON of an item. */
const itemWork = 32;

/**
 * @param shape returns the JSON of an item. It may run after the registry has changed, so it must depend on its item alone.
 * @param client the work ends when this client has left
 * @throws API_BAD_REQUEST, and the reason of the client's signal
 */
export async function select<Item>(
  filter: Filter,
  items: readonly Item[],
  shape: (item: Item) => object,
  client: Pick<ApiRequest, "signal"> = {},
  workMax = filterWorkMax,
): Promise<Item[]> {
  const selected: Item[] = [];
  let done = 0;
  let inSlice = 0;
  const nextSlice = async () => {
    done += inSlice;
    inSlice = 0;
    if (done > workMax)
      throw invalidFilter("it needs too much work for this list; use fewer or shorter patterns");
    await turn(select);
    client.signal?.throwIfAborted();
  };
  for (const item of items) {
    const shown = shape(item);
    inSlice += itemWork;
    let next = filter;
    while (typeof next !== "boolean") {
      let holds = false;
      const values = next.valuesOf(shown);
      inSlice += values.length + 1;
      if (inSlice > regexSliceWork) await nextSlice();
      for (const value of values) {
        const work = next.workOf(value);
        if (inSlice + work > regexSliceWork) await nextSlice();
        inSlice += work;
        holds = next.holdsFor(value);
        if (holds) break;
      }
      next = holds ? next.ifTrue : next.ifFalse;
    }
    if (next) selected.push(item);
  }
  return selected;
}
