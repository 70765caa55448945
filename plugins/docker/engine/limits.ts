/** Limits of the communication with the Docker Engine, each with its default. */
export interface EngineLimits {
  /** Maximum wait for a reply, and for the first byte of the event stream. */
  readonly requestTimeoutMs: number;
  /** Maximum wait for the start of a container. */
  readonly startTimeoutMs: number;
  /** Maximum size of a reply: an inspection of one container, or the list of all. */
  readonly bodyBytesMax: number;
  /** Maximum length of a line in the event stream; an event contains all labels of its container. */
  readonly eventBytesMax: number;
  /** Maximum number of concurrent requests. */
  readonly requestsMax: number;
}

export const engineLimits: EngineLimits = {
  requestTimeoutMs: 5000,
  startTimeoutMs: 120_000,
  bodyBytesMax: 8 * 1024 * 1024,
  eventBytesMax: 256 * 1024,
  requestsMax: 8,
};
