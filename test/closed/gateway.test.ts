/** A node that is the gateway of routes to both of its LANs, on a host with ufw. */
import { test } from "vitest";
import { compareWithDocker, comparisonMs } from "./comparison.ts";

test("at a gateway, a neighbour reaches no more than with plain Docker", { timeout: comparisonMs }, () =>
  compareWithDocker({
    ipv6: "ip6tables",
    isGateway: true,
    enable: ({ machine }) => machine.sh("systemctl enable ufw; ufw --force enable"),
    open: ["port on all addresses tcp4", "port on [::] udp6", "port of Docker's bridge tcp4"],
    differences: { "ports of the fabric": /^(?!set-up:).*Heddle's server tcp/ },
  }),
);
