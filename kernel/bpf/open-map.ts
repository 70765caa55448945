/** One BPF map, by its descriptor. */
import { constants } from "node:os";
import { bpf, fixedBytes, fixedCopy, type Struct } from "../libc/bpf.ts";
import { refusal } from "../refusal.ts";
import { commands, run } from "./commands.ts";
import type { MapDefinition } from "./elf.ts";
import type { BpfMap } from "./traffic-control.ts";

const pageEntries = 256;
/** The largest NR_CPUS. Linux writes one value per possible CPU, and does not ask for the buffer's size. */
const cpusMax = 8192;

export class OpenMap implements BpfMap {
  readonly fd: number;
  readonly #definition: MapDefinition;
  #perCpu: Buffer | undefined;

  /** Creates the map, unless `fd` is given. @throws KERNEL_REFUSED */
  constructor(definition: MapDefinition, fd: number | undefined) {
    const { name, type, keyBytes, valueBytes, entriesMax, flags } = definition;
    const attributes = { type, keyBytes, valueBytes, entriesMax, flags, inner: 0, numaNode: 0, name };
    this.fd = fd ?? run(`create BPF map ${name}`, "createMap", attributes);
    this.#definition = definition;
  }

  write(bytes: Buffer): void {
    const value = fixedCopy(bytes, this.#definition.valueBytes);
    this.#run("update", { fd: this.fd, key: fixedBytes(4), value });
  }

  sum(): readonly number[] {
    const { valueBytes } = this.#definition;
    const lookUp = (value: Buffer) => this.#run("lookUp", { fd: this.fd, key: fixedBytes(4), value });
    if (!this.#perCpu) {
      // No counter gets as high as this filling, so what is left of it shows how much Linux writes.
      const filled = fixedBytes(valueBytes * cpusMax).fill(0xff);
      lookUp(filled);
      const end = filled.indexOf(Buffer.alloc(8, 0xff));
      this.#perCpu = fixedBytes(end < 0 ? filled.length : end);
    }
    const value = this.#perCpu;
    lookUp(value);
    return Array.from({ length: valueBytes / 8 }, (_, counter) => {
      let sum = 0;
      for (let at = counter * 8; at < value.length; at += valueBytes)
        sum += value.readUInt32LE(at) + value.readUInt32LE(at + 4) * 2 ** 32;
      return sum;
    });
  }

  *entries() {
    const { keyBytes, valueBytes } = this.#definition;
    const cursor = fixedBytes(4);
    const noKey = Buffer.alloc(keyBytes);
    for (let hasMore = true; hasMore;) {
      const keys = fixedBytes(keyBytes * pageEntries);
      const values = fixedBytes(valueBytes * pageEntries);
      hasMore = this.#run("lookUpBatch", {
        from: cursor,
        to: cursor,
        keys,
        values,
        pageEntries,
        fd: this.fd,
      });
      const page = Array.from({ length: pageEntries }, (_, i) => ({
        key: keys.subarray(i * keyBytes, (i + 1) * keyBytes),
        value: values.subarray(i * valueBytes, (i + 1) * valueBytes),
      }));
      yield page.filter(({ key }) => !key.equals(noKey));
    }
  }

  read(key: Buffer): Buffer | undefined {
    const value = fixedBytes(this.#definition.valueBytes);
    return this.#run("lookUp", { fd: this.fd, key: fixedCopy(key), value }) ? value : undefined;
  }

  delete(key: Buffer): void {
    this.#run("delete", { fd: this.fd, key: fixedCopy(key) });
  }

  /** Returns false if there is no such entry, or no further one. */
  #run(command: keyof typeof commands, attributes: Struct): boolean {
    const result = bpf(commands[command], attributes);
    if (result < 0 && result !== -constants.errno.ENOENT)
      throw refusal(`use BPF map ${this.#definition.name}`, -result);
    return result >= 0;
  }
}
