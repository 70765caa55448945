/**
 * Reads the Server-Sent Events of `api/ui/page-stream.ts`. `EventSource` cannot send a token. `eventsource-parser` drops the field
 * `source` and the events without data, which carry a feed's position; restoring both takes more than these 20 lines.
 */

export interface StreamEvent {
  /** Position of its route in the request; absent for the stream's own heartbeat. */
  readonly source?: string;
  readonly event?: string;
  readonly id?: string;
  readonly data?: string;
}

export class EventParser {
  readonly #decoder = new TextDecoder();
  #line = "";
  #fields: Record<string, string> = {};

  /** Returns the events that these bytes complete. */
  push(bytes: Uint8Array): StreamEvent[] {
    const [first = "", ...others] = this.#decoder.decode(bytes, { stream: true }).split("\n");
    const lines = [this.#line + first, ...others];
    this.#line = lines.pop() ?? "";
    const events: StreamEvent[] = [];
    for (const line of lines) {
      const colon = line.indexOf(": ");
      if (colon > 0) this.#fields[line.slice(0, colon)] = line.slice(colon + 2);
      if (line !== "") continue;
      events.push(this.#fields);
      this.#fields = {};
    }
    return events;
  }
}
