/** Responses with a JSON array of any length. Their text equals that of `json`; a long one is sent in parts. */

import { type ApiResponse, jsonText } from "../http/request.ts";
import type { Call } from "../http/route.ts";
import { listBody } from "./list-body.ts";

const compact = { open: "[", separator: ",", close: "]" };
const indented = { open: "[\n", separator: ",\n", close: "\n]\n" };

/** `shape` may run after the registry has changed, so it must depend on its item alone. */
export function jsonList<Item>(
  call: Call,
  items: readonly Item[],
  shape: (item: Item) => unknown,
  headers: ApiResponse["headers"],
): ApiResponse {
  const text = (item: Item, pretty: boolean) =>
    pretty ? JSON.stringify([shape(item)], undefined, 4).slice(2, -2) : JSON.stringify(shape(item));
  return jsonTextList(call, items, text, headers);
}

/** Like `jsonList`, for items that write their own JSON text. */
export function jsonTextList<Item>(
  call: Call,
  items: readonly Item[],
  text: (item: Item, pretty: boolean) => string,
  headers: ApiResponse["headers"],
): ApiResponse {
  const pretty = call.query.has("pretty");
  if (items.length === 0) return jsonText(pretty ? "[]\n" : "[]", headers);
  const { open, separator, close } = pretty ? indented : compact;
  return jsonText(listBody(items, { open, separator, close, item: (item) => text(item, pretty) }), headers);
}
