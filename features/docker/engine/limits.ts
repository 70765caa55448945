/** Limits of the communication with the Docker Engine, each with its default. */
export const engineLimits = {
  /** Timeout of a response and of the start of the event stream; then the engine counts as disconnected. */
  requestTimeoutMs: 5000,
  /** Maximum wait for the start of a container. */
  startTimeoutMs: 120_000,
  /** Maximum size of an inspection, of one entry of a list, or of an event. Each has all labels of its container. */
  bodyBytesMax: 8 * 1024 * 1024,
  /** Maximum number of entries in a list of containers or networks. */
  listEntriesMax: 1_000_000,
  /** Maximum number of concurrent requests. */
  requestsMax: 8,
};

export type EngineLimits = Readonly<typeof engineLimits>;
