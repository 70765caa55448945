/** A rate limit of the host's firewall that the fast path makes ineffective. */
import { someOf } from "../../../base/text/index.ts";
import { type RateLimits, readRateLimits } from "../../firewalls/filter/read-filters.ts";
import type { Check } from "../check.ts";

export const rateLimits: Check<RateLimits> = {
  name: "rate limits",
  code: "host-rate-limits",
  // The check `firewall` says what this user or these programs cannot read.
  read: (host, { fastPath }) => (fastPath === "on" && host.isRoot ? readRateLimits(host) : undefined),
  judge({ limits }) {
    if (limits.length === 0) return [];
    return [
      {
        summary: `the fast path takes most packets of containers past the rate limits or inspections in ${someOf(limits)}`,
        fix: "set `fast-path: false` in /etc/heddle/heddle.yaml and restart Heddle, or start the agent with `--no-fast-path`; if a limit is meant for new connections, let it match only those",
      },
    ];
  },
};
