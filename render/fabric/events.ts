/** Reads the Server-Sent Events of `/v1/heddle/watch/…`. */
import { createParser } from "eventsource-parser";

export interface StreamEvent {
  readonly event: string;
  readonly data: Readonly<Record<string, unknown>>;
}

/** Returns the events of each part that arrives; none for heartbeats. */
export async function* readEvents(parts: AsyncIterable<Uint8Array>): AsyncGenerator<readonly StreamEvent[]> {
  const decoder = new TextDecoder();
  const events: StreamEvent[] = [];
  const parser = createParser({
    onEvent: ({ event = "message", data }) => events.push({ event, data: JSON.parse(data) }),
  });
  for await (const part of parts) {
    parser.feed(decoder.decode(part, { stream: true }));
    if (events.length > 0) yield events.splice(0);
  }
}
