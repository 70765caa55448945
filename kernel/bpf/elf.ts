/**
 * Reads an object file of `clang -target bpfel` (elf(5), bpf/llvm_reloc.rst in the kernel's documentation). It supports
 * what Heddle's own programs need: one function per section, and maps as five numbers each in the section `maps`.
 */
import { FabricError } from "../../base/errors/index.ts";

export interface MapDefinition {
  readonly name: string;
  /** BPF_MAP_TYPE_* */
  readonly type: number;
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly entriesMax: number;
  /** BPF_F_* */
  readonly flags: number;
}

export interface ProgramDefinition {
  /** The name of its function. */
  readonly name: string;
  readonly code: Buffer;
  /** The instructions that load a map, by their offset in bytes. */
  readonly mapUses: readonly { readonly at: number; readonly map: string }[];
}

export interface ObjectFile {
  readonly maps: readonly MapDefinition[];
  readonly programs: readonly ProgramDefinition[];
}

/** ELF, 64 bits, little-endian. */
const magic = "\x7fELF\x02\x01";
const headerBytes = 64;
const sectionType = { symbols: 2, relocations: 9 } as const;
const recordBytes = { section: 64, symbol: 24, relocation: 16 } as const;
const symbolType = { object: 1, function: 2 } as const;

/** @throws KERNEL_BAD_MESSAGE */
export function readObjectFile(file: Buffer): ObjectFile {
  if (file.length < headerBytes || file.toString("latin1", 0, magic.length) !== magic)
    throw damaged("it is no ELF file");
  const sections = readSections(file);
  const table = found(sections.find(({ type }) => type === sectionType.symbols));
  const names = found(sections[table.link]).body;
  const symbols = records(table.body, recordBytes.symbol).map((symbol) => ({
    name: textAt(names, symbol.readUInt32LE(0)),
    type: symbol.readUInt8(4) & 0xf,
    section: sections[symbol.readUInt16LE(6)],
    offset: symbol.readUInt32LE(8),
  }));
  const maps: MapDefinition[] = [];
  const programs: ProgramDefinition[] = [];
  for (const { name, type, section, offset } of symbols) {
    if (!section) continue;
    if (type === symbolType.object && textAt(names, section.nameAt) === "maps")
      maps.push(readMap(name, section.body.subarray(offset)));
    if (type !== symbolType.function) continue;
    const mapUses = sections
      .filter((each) => each.type === sectionType.relocations && sections[each.target] === section)
      .flatMap(({ body }) => records(body, recordBytes.relocation))
      .map((use) => ({ at: use.readUInt32LE(0), map: found(symbols[use.readUInt32LE(12)]).name }));
    programs.push({ name, code: section.body, mapUses });
  }
  return { maps, programs };
}

function readSections(file: Buffer) {
  const start = file.readUInt32LE(40);
  const end = start + recordBytes.section * file.readUInt16LE(60);
  if (end > file.length) throw damaged("it is truncated");
  return records(file.subarray(start, end), recordBytes.section).map((header) => ({
    nameAt: header.readUInt32LE(0),
    type: header.readUInt32LE(4),
    body: file.subarray(header.readUInt32LE(24)).subarray(0, header.readUInt32LE(32)),
    link: header.readUInt32LE(40),
    target: header.readUInt32LE(44),
  }));
}

function readMap(name: string, bytes: Buffer): MapDefinition {
  return {
    name,
    type: bytes.readUInt32LE(0),
    keyBytes: bytes.readUInt32LE(4),
    valueBytes: bytes.readUInt32LE(8),
    entriesMax: bytes.readUInt32LE(12),
    flags: bytes.readUInt32LE(16),
  };
}

function records(bytes: Buffer, size: number): Buffer[] {
  return Array.from({ length: bytes.length / size }, (_, i) => bytes.subarray(i * size, (i + 1) * size));
}

/** Reads a string that ends with a zero byte. */
export function textAt(bytes: Buffer, at: number): string {
  return bytes.toString("latin1", at, bytes.indexOf(0, at));
}

function found<T>(part: T | undefined): T {
  if (part === undefined) throw damaged("a section or symbol is missing");
  return part;
}

function damaged(cause: string): FabricError {
  return new FabricError("KERNEL_BAD_MESSAGE", `read a BPF object: ${cause}`, {
    fix: "install Heddle again",
  });
}
