/** Debian's Docker as it is installed, on a host without a firewall. */
import { test } from "vitest";
import { compareWithDocker, comparisonMs } from "./comparison.ts";

test(
  "without a firewall, a neighbour reaches no more than with plain Docker",
  { timeout: comparisonMs },
  () =>
    compareWithDocker({
      ipv6: "none",
      open: [
        "port on all addresses tcp4",
        "port on all addresses udp4",
        "port of Docker's bridge tcp4",
        "program of the host udp6",
      ],
      differences: { "ports of the fabric": /Heddle's server tcp/ },
    }),
);
