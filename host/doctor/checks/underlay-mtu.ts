/**
 * Packets between nodes are encapsulated, which reduces the MTU. IPv6 in containers needs 1280 bytes (RFC 8200 section
 * 5) of the rest.
 */

import { shellWord } from "../../../base/text/index.ts";
import type { Check, Finding } from "../check.ts";

/** 1280 bytes and the 50 bytes of VXLAN over IPv4. */
const mtuMin = 1330;
const usualMtu = 1500;

export interface LinkMtu {
  readonly link: string;
  readonly mtu: number;
}

export const underlayMtu: Check<readonly LinkMtu[]> = {
  name: "mtu",
  code: "host-mtu",
  read: (host, { underlay }) =>
    host
      .addresses()
      .filter(({ ip, link }) => underlay.includes(ip) && link !== "lo")
      .flatMap(({ link }) => {
        const mtu = Number(host.read(`/sys/class/net/${link}/mtu`));
        return mtu > 0 ? [{ link, mtu }] : [];
      }),
  judge: (links, { vxlanPort }) =>
    vxlanPort === undefined
      ? []
      : links
          .filter(({ mtu }) => mtu < mtuMin)
          .map(
            ({ link, mtu }): Finding => ({
              summary: `${link} carries packets of at most ${mtu} bytes; containers of two nodes need ${mtuMin}`,
              fix: `ip link set dev ${shellWord(link)} mtu ${usualMtu}`,
            }),
          ),
};
