/** Limits of the communication with the Docker Engine, each with its default. */
export interface EngineLimits {
  /** Timeout of a response and of the start of the event stream; then the engine counts as disconnected. */
  readonly requestTimeoutMs: number;
  /** Maximum wait for the start of a container. */
  readonly startTimeoutMs: number;
  /** Maximum size of a reply: an inspection of one container, or the list of all. */
  readonly bodyBytesMax: number;
  /** One event with the labels of its container; after a larger one everything is read again. */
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
