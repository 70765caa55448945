/**
 * The tutorials print the same on the fabric of the production guide as on their own: at a further server, at a plain node,
 * and after the loss of a server. Only their set-up, their names and their addresses are changed.
 */
import { test } from "vitest";
import { installCompose } from "../manual/compose-programs.ts";
import { type Interlude, type InterruptedPage, Reader } from "../manual/reader.ts";

type Change = readonly [from: string | RegExp, to: string];

/** The fabric runs already, and stays. */
const withoutSetUp: readonly Change[] = [
  [/^heddle (init|join .*)\n(#>.*\n)*/gm, ""],
  [/^apt purge .*\n/gm, "true\n"],
  // Lists also have the other machines.
  [/^(heddle (service|node) ls.*\n)((?:#>.*\n)+)/gm, "$1#> …\n$3#> …\n"],
];

function page(path: string, ...changes: readonly Change[]): InterruptedPage {
  const adapt = (text: string) => changes.reduce((changed, [from, to]) => changed.replaceAll(from, to), text);
  return { path, adapt };
}

/** Follows a tutorial of one machine on another. */
function on(name: string, address: string, path: string, ...changes: readonly Change[]): InterruptedPage {
  const place: Change[] = [
    [/^/g, `\`\`\`sh\n# on ${name}\ncd\n\`\`\`\n`],
    ["host1", name],
    ["10.77.1.10", address],
  ];
  return page(`tutorials/${path}`, ...changes, ...withoutSetUp, ...place);
}

const onNode = (path: string, ...changes: readonly Change[]) => on("worker", "10.77.1.13", path, ...changes);

/** A plain node has no rights of its own, so its operator brings a token. */
const joinNode: Interlude = async (machine) => {
  const { join } = JSON.parse(machine("s1").sh("heddle token create --json"));
  const token = machine("s1").sh("cat /etc/heddle/admin.token").trim();
  machine("worker").sh(`apt-get install -y /root/heddle_*.deb; heddle join ${join}`);
  machine("worker").sh(`echo "export HEDDLE_TOKEN=${token}" >/run/shell-state`);
};

test(
  "the tutorials work on three servers and a node",
  () =>
    new Reader().follow(
      [
        page("guides/setup.md", [/^### 4\..*/gms, ""]),
        joinNode,
        page(
          "tutorials/two-hosts.md",
          ...withoutSetUp,
          [/^#> (NODE|host1) .*\n/gm, ""],
          ["host…:1 host…:1", "…"],
          ["host1", "s2"],
          ["host2", "worker"],
          ["10.77.1.11", "10.77.1.13"],
          ["shop", "pair"],
          [/(10\\?\.)50/g, "$151"],
        ),
        on("s2", "10.77.1.11", "least-privilege.md", ["shop", "store"], ["10.50.", "10.52."]),
        page(
          "tutorials/compose.md",
          ...withoutSetUp,
          ["# on host2, host3\ncd shop", "# on host2, host3\ncd ~/shop"],
          ["systemctl restart docker\n", "systemctl restart heddle docker\n"],
          [/host(\d)/g, "s$1"],
        ),
        // That tutorial ends with the loss of s3.
        onNode("haproxy.md"),
        onNode(
          "one-host.md",
          [/^#> (heddle up|COMPONENT|store|host|consul|SERVICE|\{"consul") ?.*\n/gm, "#> …\n"],
          [/^#> default .*\n/gm, "$&#> …\n"],
          ["systemctl restart heddle\n", "systemctl restart heddle-agent\n"],
        ),
        onNode("from-consul.md", [/^echo .*heddle\.yaml\n/gm, "$&systemctl restart heddle-agent\n"]),
      ],
      installCompose,
    ),
  1_200_000,
);
