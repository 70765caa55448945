/** firewalld with its default zone. */
import { test } from "vitest";
import { compareWithDocker, comparisonMs } from "./comparison.ts";

test("with firewalld, a neighbour reaches no more than with plain Docker", { timeout: comparisonMs }, () =>
  compareWithDocker({
    ipv6: "proxy",
    enable: ({ machine }) => machine.sh("systemctl enable --now firewalld"),
    reload: "firewall-cmd --reload",
    open: ["port on all addresses tcp4", "port on 0.0.0.0 udp4", "port of Docker's bridge tcp4"],
    differences: {
      "ports of the fabric": /^(?!set-up:).*Heddle's server tcp/,
      "published ports without a proxy": /: port on (all addresses|\[::\]).* (tcp|udp)6$/,
    },
  }),
);
