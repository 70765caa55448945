/** Docker 29 with its nftables backend, on a host without a firewall. That backend never sets a policy for forwarded packets. */
import { test } from "vitest";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { compareWithDocker, comparisonMs } from "./comparison.ts";
import { forwardAtBoot } from "./machines.ts";

test(
  "on a host that forwards, a neighbour reaches no more than with plain Docker 29",
  { timeout: comparisonMs },
  () =>
    compareWithDocker({
      ipv6: "default",
      enable({ machine }) {
        machine.installDocker(compiledDocker, "--firewall-backend=nftables");
        forwardAtBoot(machine);
      },
      reload: "nft flush ruleset; systemctl restart docker",
      open: [
        "port on all addresses tcp4",
        "port on [::] udp6",
        "port of Docker's bridge tcp4",
        "second LAN tcp6",
      ],
      differences: { "ports of the fabric": /Heddle's server tcp/ },
    }),
);
