/** `heddle node forget | revoke`. */

import { FabricError } from "../../base/errors/index.ts";
import { shellWord } from "../../base/text/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connect, connectServer } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";

/** Without `force`, this also ends the lease of an ordinary node that is alive, which is the cure for `blocks-unknown`. */
export async function forget(
  given: readonly string[],
  options: RemoteOptions & ConfirmFlags & { readonly force?: boolean },
): Promise<void> {
  const { force = false } = options;
  const client = connect(options);
  const before = await client.nodes();
  const nodeOf = (word: string) =>
    before.find(({ name, id }) => [name.toLowerCase(), id].includes(word.toLowerCase()));
  const names = [...new Set(given.map((word) => nodeOf(word)?.name ?? word))];
  const running = force ? undefined : names.find((name) => nodeOf(name)?.ephemeral && nodeOf(name)?.alive);
  if (running !== undefined)
    throw new FabricError("CLI_FORGET_REFUSED", `forget ${running}: a running ephemeral node has this name`, {
      fix: "switch its machine off, or run `heddle node leave` there",
    });
  const live = force ? [] : names.filter((name) => nodeOf(name)?.alive);
  const consequence =
    "is alive: its containers lose their addresses, and it joins again within ten minutes; `heddle node leave` there removes it for good";
  const preview = {
    action: `forget ${names.join(", ")}`,
    text: listing(
      "This forgets these nodes:",
      names.map((name) => (live.includes(name) ? `${name}, which ${consequence}` : name)),
    ),
    facts: { nodes: names, alive: live },
    needsYes: live.length > 0,
  };
  if (!(await confirm(options, preview))) return;
  // A name that the catalog lacks is most likely mistyped, so it fails before the others are removed.
  for (const name of names.toSorted((a, b) => Number(Boolean(nodeOf(a))) - Number(Boolean(nodeOf(b)))))
    await client.forgetNode(name, { force });
  const staying = new Set(
    (force ? await client.nodes() : []).flatMap(({ name, alive }) => (alive ? name : [])),
  );
  const removed = names.filter((name) => !staying.has(name));
  const when = force
    ? "its addresses are free"
    : "any addresses that it still has are freed when its lease expires";
  const lines = names.map((name) =>
    staying.has(name)
      ? `node ${name} stays, because its agent is running: only the addresses of its earlier leases are free`
      : `removed node ${name}: ${when}`,
  );
  for (const name of live)
    lines.push(
      `Node ${name} counted as alive. If its agent runs, it joins again within ten minutes, and its containers lose their addresses; \`heddle node leave\` there removes it for good.`,
    );
  const ordinary = removed.filter((name) => !nodeOf(name)?.ephemeral);
  const [first] = ordinary;
  if (first !== undefined && !force)
    lines.push(
      `This ends no certificate; to keep the machine out, run \`heddle node revoke ${ordinary.length > 1 ? "NAME" : shellWord(first)}\` on a server's host, unless you have done so.`,
    );
  if (ordinary.length < removed.length)
    lines.push(
      "An ephemeral machine that still has a valid token can join again, unless you have revoked it before.",
    );
  print(options, { forgotten: given.length === 1 ? given[0] : given, removed }, () => lines.join("\n"));
}

export async function revoke(name: string, options: RemoteOptions): Promise<void> {
  const client = connectServer(options);
  await client.revokeNode(name);
  // Only the advice depends on the list, which may need other rights.
  const nodes = await client.nodes().catch(() => []);
  const { ephemeral, tenant } = nodes.find((each) => each.name.toLowerCase() === name.toLowerCase()) ?? {};
  const kind = `${ephemeral ? "--ephemeral" : `--node ${shellWord(name)}`}${tenant ? ` --tenant ${shellWord(tenant)}` : ""}`;
  print(
    options,
    { revoked: name },
    () =>
      `revoked the certificates of node ${name}; to admit it again, create a token with \`heddle token create ${kind}\`
Each node with a running agent refuses its packets; \`heddle wait\` names the others. Its machine can still use any ACL token or general join token that it has.`,
  );
}
