/** The README's five commands work as they are written, with Debian's Docker 26 on the first machine and Docker 29 on the second. */
import { expect, test } from "vitest";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { Reader } from "../manual/reader.ts";

const twoMachines = (readme: string) => /^## Two machines$.*?^## /ms.exec(readme)?.[0] ?? "";

test("two machines print what the README shows, and their containers call each other", () =>
  new Reader(undefined, { host2: compiledDocker }).follow(
    [
      { path: "../README.md", adapt: twoMachines },
      async (machine) => {
        expect(machine("host2").sh("docker exec api wget -qO- http://web")).toContain("hello from host1");
        for (const [name, version] of Object.entries({ host1: /^26\./, host2: /^29\./ }))
          expect(machine(name).sh("docker version --format {{.Server.Version}}")).toMatch(version);
        const status = machine("host1").sh("heddle status; heddle status --fabric");
        expect(status).toMatch(/^fast path +ok +active/m);
      },
    ],
    (machine) => machine.sh("apt-get install -y /root/heddle_*.deb"),
  ));
