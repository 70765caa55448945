/**
 * Completes a program that `npm run generate` has compiled from C, by appending its settings. Its first segment is the whole file,
 * and ends at the symbol `settings` (layout.ld). Source: elf(5).
 */
import { readFileSync } from "node:fs";
import { FabricError } from "../../../base/errors/index.ts";
import { ownFile } from "../../../base/files/index.ts";

const architectures = ["x64", "arm64"];
/** Offsets of `p_filesz` and `p_memsz` of the first segment. */
const segmentSizesAt = [96, 104];

/** `arch` is a value of `process.arch`. @throws CNI_SHIM_UNSUPPORTED */
export function staticProgram(
  name: "shim" | "link-socket",
  settings: Uint8Array,
  arch: string = process.arch,
): Buffer {
  if (!architectures.includes(arch))
    throw new FabricError(
      "CNI_SHIM_UNSUPPORTED",
      `build the CNI plugin binary for ${arch}: only ${architectures.join(" and ")} are supported`,
    );
  const compiled = readFileSync(ownFile(import.meta.dirname, `built/${name}.${arch}`, `${name}.${arch}`));
  const program = Buffer.concat([compiled, settings]);
  for (const at of segmentSizesAt) program.writeBigUint64LE(BigInt(program.length), at);
  return program;
}
