/** Limits of the communication with the Docker Engine, each with its default. */
export const engineLimits = {
  /** Timeout of a response and of the start of the event stream; then the engine counts as disconnected. */
  requestTimeoutMs: 5000,
  /** Maximum wait for the start of a container. */
  startTimeoutMs: 120_000,
  /** Maximum size of a reply: an inspection of one container, or the list of all. */
  bodyBytesMax: 8 * 1024 * 1024,
  /** One event with the labels of its container; after a larger one everything is read again. */
  eventBytesMax: 256 * 1024,
  /** Maximum number of concurrent requests. */
  requestsMax: 8,
};

export type EngineLimits = Readonly<typeof engineLimits>;
