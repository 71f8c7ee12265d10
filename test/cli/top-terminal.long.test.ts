import assert from "node:assert/strict";
import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { until } from "../system/cluster.ts";
import { run } from "../system/swarm-process.ts";
import { SWARM } from "../system/swarm-process.ts";
import * as api from "./objects.ts";

/** Test timeout: each starts the command, on a machine that may be busy. */
const LIMIT_MS = 120_000;

const TAKEN = "\u001b[?1049h";

const LEFT = "\u001b[?1049l";

/** An interactive shell on a pseudo-terminal of 80×24. */
class Shell {
  readonly #script: ChildProcessWithoutNullStreams;
  #pid = 0;
  /** All that was written to the terminal. */
  text = "";

  constructor(env: Readonly<Record<string, string>>) {
    const command = "bash --noprofile --norc -i";
    this.#script = spawn("script", ["--quiet", "--flush", "--command", command, "/dev/null"], {
      env: { ...process.env, TERM: "xterm", HISTFILE: "", ...env },
    });
    this.#script.stdout.setEncoding("utf8").on("data", (text: string) => (this.text += text));
  }

  /** Sets the size of the terminal, and waits until the shell reads commands. */
  async ready(): Promise<void> {
    this.#pid = Number(await this.ask("echo $$"));
    this.type("PS1='ready> '\n");
    await this.ask("stty rows 24 cols 80; echo done");
  }

  type(text: string): void {
    this.#script.stdin.write(text);
  }

  /** Runs a short command and returns what it prints. */
  async ask(command: string): Promise<string> {
    const from = this.text.length;
    this.type(`echo "<<$(${command})>>"\n`);
    const answer = /<<([^$][^]*?)>>\r?\n/;
    return until(command, async () => answer.exec(this.text.slice(from))?.[1]);
  }

  /** The lines of the screen, as the command has drawn them since it took the terminal. */
  screen(): readonly string[] {
    const lines: string[] = [];
    const begin = Math.max(this.text.lastIndexOf("\u001b[2J"), 0);
    const drawn = this.text
      .slice(begin)
      .replaceAll("\u001b", "␛")
      .matchAll(/␛\[(\d+);1H␛\[0m(.*?)␛\[K/g);
    for (const [, row, line = ""] of drawn) lines[Number(row) - 1] = line.trimEnd();
    return lines;
  }

  /** Waits for a line that matches. */
  see(pattern: RegExp): Promise<string> {
    return until(`a line like ${pattern}`, async () =>
      this.screen().find((line) => pattern.test(line)),
    );
  }

  /** Waits until the shell reads commands again after the terminal was given back. */
  async prompt(): Promise<void> {
    const isBack = (): boolean => this.text.slice(this.text.lastIndexOf(LEFT)).includes("ready> ");
    await until(
      "the prompt",
      async () =>
        (this.text.lastIndexOf(LEFT) > this.text.lastIndexOf(TAKEN) && isBack()) || undefined,
    );
  }

  async close(): Promise<void> {
    const exit = once(this.#script, "exit");
    process.kill(this.#pid, "SIGHUP");
    await exit;
  }
}

describe("swarm top on a terminal", function () {
  this.timeout(LIMIT_MS);
  let engine: FakeDockerApi;
  let shell: Shell;
  let settings: string;
  let device: string;
  let pid: string;

  beforeEach(async () => {
    engine = await FakeDockerApi.open();
    api.fillSwarm(engine);
    engine.objects.services.push(api.service("s1", "web\u001b]0;x\u0007", 2));
    engine.objects.tasks.push(api.task("t1", { service: "s1", slot: 1, node: "aa" }, "running"));
    engine.script(({ path: asked }) => (asked === "/events" ? { isEndless: true } : undefined));
    shell = new Shell({ SWARM_HOST: engine.host, NO_COLOR: "1" });
    await shell.ready();
    settings = await shell.ask("stty -g");
    device = await shell.ask("tty");
    const start = "sh -c 'echo pid=$$; exec \"$@\"' sh";
    shell.type(`${start} '${process.execPath}' '${SWARM}' top\n`);
    pid = await until("its id", async () => /pid=(\d+)/.exec(shell.text)?.[1]);
    await shell.see(/^> web\\u001b\]0;x\\u0007 +1\/2 /);
  });

  afterEach(async () => {
    await shell.close();
    await engine.close();
  });

  /** Waits until the command has ended, and checks that the terminal is as it was. */
  const isRestored = async (status: number): Promise<void> => {
    await shell.prompt();
    assert.equal(await shell.ask("echo $?"), String(status));
    assert.equal(await shell.ask("stty -g"), settings);
    assert.ok(shell.text.includes(`\u001b[?25h${LEFT}`));
  };

  it("shows changes as they happen, obeys keys and fits a new size, until q", async () => {
    engine.objects.services.push(api.service("s2", "db", 1));
    engine.push('{"Type":"service","Action":"create"}\n');
    await shell.see(/^> db +1\/1 /);
    shell.type("\u001b[B");
    await shell.see(/^> web/);
    const size = ["-F", device, "rows", "10", "cols", "50"];
    assert.equal((await run("stty", size)).code, 0);
    await until("ten lines of fifty columns", async () => {
      const lines = shell.screen();
      return (lines.length === 10 && /^.{49}…$/.test(lines[9] ?? "")) || undefined;
    });
    shell.type("q");
    await isRestored(0);
  });

  it("gives the terminal to the shell for Ctrl-Z, and takes it again for fg", async () => {
    shell.type("\u001a");
    await shell.prompt();
    assert.equal(await shell.ask("stty -g"), settings);
    shell.type("fg\n");
    await until(
      "the screen",
      async () => shell.text.lastIndexOf(TAKEN) > shell.text.lastIndexOf(LEFT) || undefined,
    );
    await shell.see(/^> web/);
    shell.type("q");
    await isRestored(0);
  });

  it("restores the terminal when it is terminated", async () => {
    process.kill(Number(pid), "SIGTERM");
    await isRestored(0);
  });
});
