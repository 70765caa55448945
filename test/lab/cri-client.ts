/**
 * The part of Kubernetes' Container Runtime Interface that makes pods, as kubelet calls it. Debian 12 has no crictl.
 * Source: k8s.io/cri-api, pkg/apis/runtime/v1/api.proto; the numbers below are its fields.
 */
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { Client, credentials } from "@grpc/grpc-js";

export interface PodPort {
  readonly containerPort: number;
  readonly hostPort: number;
}

export interface Condition {
  readonly type: string;
  readonly ok: boolean;
  readonly message: string;
}

const callMs = 120_000;
const namespace = "default";

export class CriClient {
  readonly #client: Client;

  constructor(socketPath: string) {
    this.#client = new Client(`unix:${socketPath}`, credentials.createInsecure());
  }

  close(): void {
    this.#client.close();
  }

  /** Returns the status of the runtime and its network. */
  async status(): Promise<readonly Condition[]> {
    const { 1: status = [] } = fields(await this.#call("Status", new BinaryWriter()));
    const { 1: conditions = [] } = fields(status[0]);
    return conditions.map((bytes) => {
      const { 1: type, 2: ok, 4: message } = fields(bytes);
      return { type: text(type?.[0]), ok: ok !== undefined, message: text(message?.[0]) };
    });
  }

  async hasImage(image: string): Promise<boolean> {
    return 1 in fields(await this.#call("ImageStatus", message(1, string(1, image)), "ImageService"));
  }

  /** Creates a pod's sandbox with its network and returns its id. */
  async runPod(name: string, ports: readonly PodPort[] = []): Promise<string> {
    const { 1: id } = fields(await this.#call("RunPodSandbox", message(1, podConfig(name, ports))));
    return text(id?.[0]);
  }

  /** Every address of the pod. */
  async addressesOf(id: string): Promise<readonly string[]> {
    const { 1: status = [] } = fields(await this.#call("PodSandboxStatus", string(1, id)));
    const { 5: network = [] } = fields(status[0]);
    const { 1: first = [], 2: more = [] } = fields(network[0]);
    return [...first, ...more.map((bytes) => fields(bytes)[1]?.[0])].map(text);
  }

  /** Starts a program of an image in the pod. */
  async startContainer(pod: string, name: string, image: string, command: readonly string[]): Promise<void> {
    const config = new BinaryWriter();
    config.raw(message(1, string(1, name)).finish()).raw(message(2, string(1, image)).finish());
    for (const word of command) config.raw(string(3, word).finish());
    const request = string(1, pod)
      .raw(message(2, config).finish())
      .raw(message(3, podConfig(name, [])).finish());
    const { 1: id } = fields(await this.#call("CreateContainer", request));
    await this.#call("StartContainer", string(1, text(id?.[0])));
  }

  async stopPod(id: string): Promise<void> {
    await this.#call("StopPodSandbox", string(1, id));
  }

  async removePod(id: string): Promise<void> {
    await this.#call("RemovePodSandbox", string(1, id));
  }

  #call(method: string, request: BinaryWriter, service = "RuntimeService"): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        `/runtime.v1.${service}/${method}`,
        (writer: BinaryWriter) => Buffer.from(writer.finish()),
        (bytes) => bytes,
        request,
        { deadline: Date.now() + callMs },
        (error, answer) => (error ? reject(error) : resolve(answer ?? new Uint8Array())),
      );
    });
  }
}

/** PodSandboxConfig: metadata, hostname, port mappings and default Linux options. */
function podConfig(name: string, ports: readonly PodPort[]): BinaryWriter {
  const metadata = string(1, name)
    .raw(string(2, `uid-${name}`).finish())
    .raw(string(3, namespace).finish());
  const config = message(1, metadata).raw(string(2, name).finish());
  for (const { containerPort, hostPort } of ports) {
    const port = new BinaryWriter().tag(2, WireType.Varint).int32(containerPort);
    config.raw(message(5, port.tag(3, WireType.Varint).int32(hostPort)).finish());
  }
  return config.raw(message(8, new BinaryWriter()).finish());
}

function string(field: number, value: string): BinaryWriter {
  return new BinaryWriter().tag(field, WireType.LengthDelimited).string(value);
}

function message(field: number, content: BinaryWriter): BinaryWriter {
  return new BinaryWriter().tag(field, WireType.LengthDelimited).bytes(content.finish());
}

/**
 * Decodes a message's fields by number: the bytes of strings and messages, and only the presence of numbers.
 */
function fields(bytes: Uint8Array = new Uint8Array()): Readonly<Record<number, Uint8Array[]>> {
  const reader = new BinaryReader(bytes);
  const found: Record<number, Uint8Array[]> = {};
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    // The responses read here use no other wire types.
    const content =
      type === WireType.LengthDelimited ? reader.bytes() : Uint8Array.of(Number(reader.uint64()) & 1);
    found[field] ??= [];
    found[field].push(content);
  }
  return found;
}

function text(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString();
}
