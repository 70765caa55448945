/** Schemas of query parameters, which convert text to values. */
import * as z from "zod";
import { parseGoDuration } from "../../registry/index.ts";

/** True if present, unless the value is `false` or `0`. */
export const flag = z
  .enum(["", "true", "1", "false", "0"])
  .transform((text) => text !== "false" && text !== "0")
  .exactOptional();

/** An integer that JSON represents exactly. */
export const wholeNumber = z
  .string()
  .regex(/^\d{1,15}$/, "expected a whole number")
  .transform(Number)
  .exactOptional();

/** An unsigned 64-bit number. */
export const uint64 = z
  .string()
  .regex(/^\d{1,20}$/, "expected a whole number")
  .refine((text) => BigInt(text) < 2n ** 64n, "expected at most 64 bits")
  .transform(BigInt)
  .exactOptional();

/** A duration in Go's format (`30s`, `1h30m`), converted to milliseconds. */
export const duration = z
  .string()
  .regex(/^[\d.]+(ns|us|µs|ms|s|m|h)/, 'expected a duration such as "30s"')
  .transform((text, context) => {
    const ms = parseGoDuration(text);
    if (ms !== undefined && ms >= 0) return ms;
    context.addIssue({ code: "custom", message: 'expected a duration such as "30s"' });
    return z.NEVER;
  })
  .exactOptional();

/** Parameters of every registry read, with the same meaning as in Consul (parsed in blocking.ts). */
export const readParameters = {
  index: wholeNumber.describe("Wait until the result is newer than this value of X-Consul-Index."),
  wait: duration.describe("Maximum time to wait. Default: 5m; maximum: 10m."),
  consistent: z
    .string()
    .exactOptional()
    .describe("Include all writes that were confirmed before this request, as by default."),
  stale: z.string().exactOptional().describe("Answer from memory, even if the store is unreachable."),
  max_stale: duration.describe(
    "Wait for the store if the server's last contact with it is longer ago than this.",
  ),
  dc: z.string().exactOptional().describe("Datacenter; only the server's own is accepted."),
} as const;
