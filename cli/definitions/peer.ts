/** `heddle peer`. */
import { type Command, Option } from "commander";
import { define, remote } from "./options.ts";

const commands = () => import("../commands/peer.ts");
const labelHelp = "label by which policies select the peer";
const endpointHelp =
  "address at which the peer reaches its gateway, best a DNS name (default for a new peer: the gateway's public or own address)";

export function definePeer(program: Command): void {
  const peer = define(
    program,
    "peer",
    "connect laptops and other machines without an agent, by a stock WireGuard client",
    "heddle peer add laptop --network shop --label team=ops > shop.conf",
    "heddle peer ls",
  );
  withFile(
    define(
      peer,
      "add",
      "add a peer, and print its file for wg-quick and the WireGuard apps",
      "heddle peer add laptop --network shop --label team=ops > shop.conf",
      "heddle peer add phone --network shop --qr --dns all",
      "heddle peer add db7 --network shop --public-key @db7.pub --expires 30d",
    ),
  )
    .argument("<name>", "name of the peer, also in DNS")
    .requiredOption("--network <name>", "network of which the peer becomes an endpoint")
    .option("--label <key=value...>", labelHelp)
    .option(
      "--via <node>",
      "node that is the peer's gateway (default: the only node with a public address, the only gateway, or the only node)",
    )
    .option("--endpoint <host[:port]>", endpointHelp)
    .option("--no-ipv6", "give the peer no IPv6 address, for a machine on which IPv6 is switched off")
    .option("--public-key <key>", "the peer's own public key, or @FILE (default: create a key pair here)")
    .option(
      "--expires <time>",
      "end the peer's traffic after a time such as 12h or 30d, or at a date such as 2030-01-31 (UTC)",
    )
    .action(async (name, options) => (await commands()).add(name, options));
  withFile(
    define(
      peer,
      "file",
      "print a peer's file again, with the current settings and without its private key",
      "heddle peer file laptop > shop.conf",
      "heddle peer file phone --private-key-file phone.key --qr",
    ),
  )
    .argument("<name>", "name of the peer")
    .option(
      "--private-key-file <file>",
      "take the private key from this file, which may be the previous one of the peer",
    )
    .action(async (name, options) => (await commands()).file(name, options));
  remote(
    define(
      peer,
      "update",
      "change a peer's labels, expiry or endpoint; its address and its key stay",
      "heddle peer update laptop --label team=dev --expires 30d",
    ),
  )
    .argument("<name>", "name of the peer")
    .option("--label <key=value...>", labelHelp)
    .option("--remove-label <key...>", "remove a label")
    .option("--expires <time>", "end the peer's traffic after a time from now, at a date, or `never`")
    .option("--endpoint <host[:port]>", endpointHelp)
    .action(async (name, options) => (await commands()).update(name, options));
  remote(
    define(
      peer,
      "ls",
      "list the peers with their last handshake, and the files that are outdated",
      "heddle peer ls",
    ),
  ).action(async (options) => (await commands()).list(options));
  remote(
    define(
      peer,
      "rm",
      "remove a peer and end its connections; exits with 1 if its gateway does not confirm that",
      "heddle peer rm laptop",
    ),
  )
    .argument("<name>", "name of the peer")
    .action(async (name, options) => (await commands()).remove(name, options));
}

function withFile(command: Command): Command {
  return remote(command)
    .addOption(
      new Option(
        "--dns <mode>",
        "queries that the peer sends to the fabric: none, those for the fabric's names (needs systemd-resolved), or all",
      )
        .choices(["none", "resolved", "all"])
        .default("none"),
    )
    .addOption(
      new Option(
        "--routes <which>",
        "all ranges that the peer reaches, or only its own network, so that the file runs beside another one (default for a new peer: own if another network had peers first, and this one is not open)",
      ).choices(["all", "own"]),
    )
    .option("--qr", "print the file as a QR code for the apps of phones");
}
