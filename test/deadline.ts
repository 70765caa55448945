/**
 * The one time limit of every wait in the tests and their laboratories. It is long, so that no result depends on a fast
 * machine. A wait has a limit of its own only to assert a promised time, or for work that takes minutes, such as a boot.
 */
export const deadlineMs = 120_000;
