/** Responses with a JSON array of any length. Their text equals that of `json`; a long one is sent in parts. */

import { randomUUID } from "node:crypto";
import { type ApiResponse, jsonText } from "../http/request.ts";
import { type Call, json } from "../http/route.ts";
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

/** Like `jsonList`, for an object that has the list as one of its fields. */
export function jsonAroundList<Item>(
  call: Call,
  around: (list: readonly unknown[]) => object,
  items: readonly Item[],
  shape: (item: Item) => unknown,
  headers: ApiResponse["headers"],
): ApiResponse {
  if (items.length === 0) return json(call, around([]), headers);
  const pretty = call.query.has("pretty");
  const textOf = (value: unknown) => JSON.stringify(value, undefined, pretty ? 4 : 0);
  // No client can have put this text into another field.
  const mark = randomUUID();
  const [open = "", close = ""] = textOf(around([mark])).split(`"${mark}"`);
  const newLine = pretty ? open.slice(open.lastIndexOf("\n")) : "";
  const item = (each: Item) => textOf(shape(each)).replaceAll("\n", newLine);
  const format = { open, item, separator: `,${newLine}`, close: pretty ? `${close}\n` : close };
  return jsonText(listBody(items, format), headers);
}
