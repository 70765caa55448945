/** ufw with its defaults, which Docker's published ports bypass. */
import { test } from "vitest";
import { compareWithDocker, comparisonMs } from "./comparison.ts";

test("with ufw, a neighbour reaches no more than with plain Docker", { timeout: comparisonMs }, () =>
  compareWithDocker({
    ipv6: "ip6tables",
    enable: ({ machine }) => machine.sh("systemctl enable ufw; ufw --force enable"),
    reload: "ufw reload",
    open: ["port on all addresses tcp4", "port on [::] udp6", "port of Docker's bridge tcp4"],
    differences: { "ports of the fabric": /^(?!set-up:).*Heddle's server tcp/ },
  }),
);
