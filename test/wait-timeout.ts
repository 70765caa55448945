/**
 * Runs before each test file: `vi.waitFor` and `vi.waitUntil` get the common deadline. Vitest's default is one second,
 * and it has no option for this.
 */

import { vi } from "vitest";
import { deadlineMs } from "./deadline.ts";

const { waitFor, waitUntil } = vi;
const withTimeout = (options: number | { readonly timeout?: number; readonly interval?: number } = {}) =>
  typeof options === "number" ? options : { timeout: deadlineMs, ...options };
vi.waitFor = (callback, options) => waitFor(callback, withTimeout(options));
vi.waitUntil = (callback, options) => waitUntil(callback, withTimeout(options));
