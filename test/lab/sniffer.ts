/** Watches the packets that pass an interface, as tcpdump reads them: one line each. */
import { Background, waitFor } from "./command.ts";

/** Filter for ICMP over IPv4, plain or inside VXLAN. It omits the agents' greetings, which use the tunnel at any time. */
export const plainOrTunnelledIcmp = "icmp or (udp port 4789 and udp[28:2] = 0x0800 and udp[39] = 1)";

export class Sniffer {
  readonly #tcpdump: Background;

  /** Resolves once the capture is active. */
  static async start(netns: string, link: string, filter: string, ...options: string[]): Promise<Sniffer> {
    const enter = ["nsenter", `--net=${netns}`];
    const sniffer = new Sniffer(
      new Background([...enter, "tcpdump", "-i", link, "-n", "-l", "--immediate-mode", ...options, filter]),
    );
    await waitFor("tcpdump to listen", () => sniffer.#tcpdump.stderr.includes("listening on") || undefined);
    return sniffer;
  }

  private constructor(tcpdump: Background) {
    this.#tcpdump = tcpdump;
  }

  get lines(): readonly string[] {
    return this.#tcpdump.stdout.split("\n").filter((line) => line !== "");
  }

  /** Resolves with the first packet whose line has the text. */
  seen(text: string): Promise<string> {
    return waitFor(`a packet "${text}"`, () => this.lines.find((line) => line.includes(text)));
  }

  async stop(): Promise<void> {
    await this.#tcpdump.stop();
  }
}
