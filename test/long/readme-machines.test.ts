/** The README's example with two machines works as it is written, on Docker 29. */
import { test } from "vitest";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { Reader } from "../manual/reader.ts";

const twoMachines = (readme: string) => /^## Two machines$.*?^## /ms.exec(readme)?.[0] ?? "";

test("two machines print what the README shows", () =>
  new Reader(undefined, compiledDocker).follow([{ path: "../README.md", adapt: twoMachines }], (machine) =>
    machine.sh("apt-get install -y /root/heddle_*.deb"),
  ));
