/**
 * Runs before each test file: a wait may take as long as a test, so that no test depends on a fast machine. Vitest's
 * default is one second, and it has no option for this.
 */
import { vi } from "vitest";

const timeoutMs = 120_000;

const { waitFor, waitUntil } = vi;
const withTimeout = (options: number | { readonly timeout?: number; readonly interval?: number } = {}) =>
  typeof options === "number" ? options : { timeout: timeoutMs, ...options };
vi.waitFor = (callback, options) => waitFor(callback, withTimeout(options));
vi.waitUntil = (callback, options) => waitUntil(callback, withTimeout(options));
