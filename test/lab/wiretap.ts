import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { until } from "../system/until.ts";
import type { Lan } from "./lan.ts";

const CONTROL = "the-wiretap-works";
const SEND = `const [text, ...addresses] = process.argv.slice(1), socket = require("dgram").createSocket("udp4").unref();
  for (const address of addresses) socket.send(text, 9, address, () => {});
  setTimeout(() => {}, 50);`;

/** Looks for texts in all packets that pass the switch of a LAN. */
export class Wiretap implements AsyncDisposable {
  readonly #lan: Lan;
  readonly #capture: ChildProcess;
  readonly #closed: Promise<unknown>;
  readonly #found = new Set<string>();
  #controls = 0;

  /** @param patterns extended regular expressions */
  static async open(lan: Lan, patterns: readonly string[]): Promise<Wiretap> {
    const wiretap = new Wiretap(lan, patterns);
    await wiretap.take();
    return wiretap;
  }

  private constructor(lan: Lan, patterns: readonly string[]) {
    this.#lan = lan;
    const tcpdump = "tcpdump -i any -Q out -B 65536 --immediate-mode -U -w -".split(" ");
    const capture = spawn("nsenter", [`--net=/run/netns/${lan.switch}`, ...tcpdump], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    const wanted = [...patterns, `${CONTROL}-[0-9]+`].join("|");
    const grep = spawn("grep", ["--line-buffered", "-aoE", wanted], {
      env: { ...process.env, LC_ALL: "C" },
      stdio: [capture.stdout, "pipe", "inherit"],
    });
    createInterface(grep.stdout).on("line", (text) => this.#found.add(text));
    this.#capture = capture;
    this.#closed = once(grep, "close");
  }

  /** What was found since the last call. It waits for a packet of its own, so a capture that has failed does not pass for silence. */
  async take(): Promise<readonly string[]> {
    const control = `${CONTROL}-${this.#controls++}`;
    // Any of the hosts may be switched off.
    const addresses = Array.from({ length: this.#lan.size }, (_, host) => this.#lan.address(host));
    const send = [process.execPath, "-e", SEND, `${control}\n`, ...addresses];
    await until("the capture sees a packet", async () => {
      await once(spawn("nsenter", [`--net=/run/netns/${this.#lan.switch}`, ...send]), "close");
      return this.#found.has(control);
    });
    const found = [...this.#found].filter((text) => !text.startsWith(CONTROL));
    this.#found.clear();
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#capture.kill();
    await this.#closed;
  }
}
