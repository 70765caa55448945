/** `heddle encryption [on|off]`: shows or changes the encryption between public addresses. */
import type { Encryption } from "../../features/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";

const path = "/v1/heddle/encryption";

const meanings = {
  on: "on: nodes use WireGuard between public addresses",
  off: "off: nodes use unencrypted VXLAN wherever it passes",
  unset: "unset: nodes use unencrypted VXLAN wherever it passes; change that with `heddle encryption on`",
} as const;

export async function encryption(
  setting: "on" | "off" | undefined,
  options: RemoteOptions & ConfirmFlags,
): Promise<void> {
  const client = connect(options);
  if (setting) {
    const isOn = setting === "off" && (await client.json<Encryption>("GET", path)).setting === "on";
    const nodes = isOn ? (await client.nodes()).flatMap(({ name, epoch }) => (epoch ? name : [])) : [];
    const needsYes = nodes.length > 1;
    const text = needsYes
      ? listing(
          "Except in encrypted networks, all traffic between these nodes may then be readable, also on the Internet:",
          nodes,
        )
      : `This turns encryption ${setting}.`;
    if (!(await confirm(options, { action: `turn encryption ${setting}`, text, facts: nodes, needsYes })))
      return;
  }
  const result = await (setting
    ? client.json<Encryption>("PUT", path, { setting })
    : client.json<Encryption>("GET", path));
  print(options, result, () => describe(result));
}

function describe({ setting }: Encryption): string {
  return `${meanings[setting]}\n\`heddle status\` names each plain path between public addresses.`;
}
