import { expect, test } from "vitest";
import { installAdvice } from "./program.ts";

test.each([
  ['ID=debian\nVERSION_ID="12"', ["apt install ./heddle-etcd_*.deb"]],
  ['ID=debian\nVERSION_ID="13"', ["apt install ./heddle-etcd_*.deb", "apt install etcd-server"]],
  ["ID=debian", ["apt install ./heddle-etcd_*.deb", "apt install etcd-server"]],
  ['ID=ubuntu\nID_LIKE=debian\nVERSION_ID="24.04"', ["apt install ./heddle-etcd_*.deb"]],
  ['ID=linuxmint\nID_LIKE="ubuntu debian"\nVERSION_ID="21"', ["apt install ./heddle-etcd_*.deb"]],
  ["ID=fedora\nVERSION_ID=42", ["dnf install ./heddle-etcd-*.rpm", "dnf install etcd"]],
  ['ID="rocky"\nID_LIKE="rhel centos fedora"', ["dnf install ./heddle-etcd-*.rpm"]],
  ["ID=alpine", []],
])("installAdvice() names only the commands that work with %j", (osRelease, commands) => {
  expect(installAdvice(osRelease).match(/(?<=`)(?:apt|dnf) [^`]+/g) ?? []).toEqual(commands);
});
