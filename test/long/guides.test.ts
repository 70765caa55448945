/** The guides to networks, services and keys work as they are written after `heddle init`. */
import { test } from "vitest";
import { Reader } from "../manual/reader.ts";

const reader = new Reader();

const start = `
apt-get install -y /root/heddle_*.deb bind9-dnsutils jq
heddle init
until heddle status --ready; do sleep 0.2; done`;

test.each(["networks.md", "services.md", "keys.md"])("the commands of %s print what it shows", (page) =>
  reader.follow(`guides/${page}`, (machine) => machine.sh(start)),
);
