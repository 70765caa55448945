/**
 * Docker 29 with its iptables backend, and rules in DOCKER-USER that a unit appends at each boot. They open one published port,
 * and let all other sources return.
 */
import { test } from "vitest";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { compareWithDocker, comparisonMs } from "./comparison.ts";

const rules = `for program in iptables ip6tables; do
  $program -N DOCKER-USER || $program -F DOCKER-USER
  $program -C FORWARD -j DOCKER-USER || $program -I FORWARD -j DOCKER-USER
  $program -A DOCKER-USER ! -i eth0 -j RETURN
  $program -A DOCKER-USER -m conntrack --ctorigdstport 7001 -j RETURN
  $program -A DOCKER-USER -m conntrack --ctstate NEW -j DROP
done
`;

const unit = `[Unit]
After=docker.service
[Service]
Type=oneshot
ExecStart=/bin/sh -e /srv/rules
[Install]
WantedBy=docker.service
`;

test(
  "with rules in DOCKER-USER, a neighbour reaches no more than with plain Docker",
  { timeout: comparisonMs },
  () =>
    compareWithDocker({
      ipv6: "default",
      enable({ machine }) {
        machine.installDocker(compiledDocker);
        machine.write("srv/rules", rules);
        machine.write("etc/systemd/system/rules.service", unit);
        machine.sh("systemctl enable rules");
      },
      reload: "systemctl restart rules",
      open: ["port on all addresses tcp4", "port on all addresses udp6"],
      differences: { "ports of the fabric": /Heddle's server tcp/ },
    }),
);
