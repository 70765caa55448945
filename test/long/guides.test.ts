/** The guides to networks, services and keys work as they are written after `heddle init`. */
import { test } from "vitest";
import { type Interlude, Reader } from "../manual/reader.ts";

const start = `
apt-get install -y /root/heddle_*.deb bind9-dnsutils jq
heddle init
until heddle status --ready; do sleep 0.2; done`;

/** No page may depend on the variables of the previous one. */
const newShell: Interlude = async (machine) => void machine("host1").sh("rm /run/shell-state");

test("the commands of services.md, keys.md and networks.md print what they show", () =>
  new Reader().follow(
    ["guides/services.md", newShell, "guides/keys.md", newShell, "guides/networks.md"],
    (machine) => machine.sh(start),
  ));
