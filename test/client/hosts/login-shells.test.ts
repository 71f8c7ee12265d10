import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Readable } from "node:stream";
import { parseEndpoint } from "../../../client/transport/endpoint.ts";
import { openApi } from "../../../client/transport/open-api.ts";
import { readFacts } from "../../../client/hosts/facts.ts";
import { openHost } from "../../../client/hosts/host.ts";
import { shellWord } from "../../../lib/words.ts";
import { skipWhere } from "../../skip-where.ts";
import { withEnv } from "../../with-env.ts";

/** Characters that are special in some shell. */
const AWKWARD = "a'b\"c\\d\\\\e\\n !1 !! $HOME `id` (x) {a,b} * ~ %s #\n\\\nü";
const { signal } = new AbortController();

describe("commands over ssh", () => {
  let dir: string;
  const program = (name: string, script: string): void =>
    fs.writeFileSync(path.join(dir, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  /** Runs `work` with an ssh that runs `login`, where `$line` is the command. */
  const over = <T>(login: string, work: () => Promise<T>): Promise<T> => {
    program("ssh", `for line; do :; done\n${login}`);
    return withEnv({ PATH: `${dir}:${process.env["PATH"]}`, HOME: dir }, work);
  };
  const run = (script: string, input?: Readable) => openHost("far", signal).run(script, input);
  const apiAt = (url: string) => openApi(parseEndpoint(url), signal);

  before(() => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-login-"));
    program("sudo", 'shift; exec "$@"');
    // It answers one request, in two parts, with its arguments.
    program(
      "swarm",
      String.raw`read -r _; printf HTT; sleep 0.01; printf 'P/1.1 200 OK\r\nConnection: close\r\n\r\n"%s"' "$*"`,
    );
  });
  after(() => fs.rmSync(dir, { recursive: true }));

  for (const shell of ["sh", "bash", "tcsh", "fish"])
    describe(`with the login shell ${shell}, which prints a banner`, () => {
      before(function () {
        skipWhere(
          this,
          ["/bin", "/usr/bin"].some((at) => fs.existsSync(`${at}/${shell}`))
            ? ""
            : `install ${shell}`,
        );
      });
      const login = `printf 'Welcome\\nno newline'; exec ${shell} ${shell === "fish" ? "-N" : ""} -c "$line"`;

      it("get their script and input unchanged, and return only their own output", async () => {
        const script = `printf %s ${shellWord(AWKWARD)}\ncat`;
        assert.equal(await over(login, () => run(script, Readable.from(["in"]))), `${AWKWARD}in`);
      });

      it("reach the API", async () => {
        const call = { method: "GET", path: "/" } as const;
        await over(login, async () => {
          assert.equal(
            await (await apiAt("ssh://far/a!1'b")).request(call),
            "-H unix:///a!1'b dial-stdio",
          );
          assert.match(
            await openHost("far", signal).swarmd.request(call),
            /^-H unix:\S+ dial-stdio$/,
          );
          const ofRoot = { ...parseEndpoint("ssh://far"), maySudo: true };
          assert.equal(
            await (await openApi(ofRoot, signal)).request(call),
            "-H unix:///run/swarm/swarm.sock dial-stdio",
          );
        });
      });
    });

  it("ignore what is printed after them", async () => {
    assert.equal(await over('sh -c "$line"; printf bye', () => run("true")), "");
    const ask = async () => (await apiAt("ssh://far")).request({ method: "GET", path: "/" });
    assert.equal(await over(`bash -c "trap 'echo bye' EXIT; $line"`, ask), "dial-stdio");
  });

  it("can be followed line by line, also when they fail", async () => {
    const lines: string[] = [];
    const script = String.raw`cat; printf 'a\n50%%\rb\r\nlast'; echo why >&2; false`;
    const follow = () => openHost("far", signal).follow(script, (line) => lines.push(line));
    await assert.rejects(over('sh -c "$line"', follow), { message: "why" });
    assert.deepEqual(lines, ["a", "50%", "b", "last"]);
  });

  it("reach the API through a restricted shell", async () => {
    const ask = async () => (await apiAt("ssh://far")).request({ method: "GET", path: "/" });
    assert.equal(await over('bash -rc "$line"', ask), "dial-stdio");
  });

  it("fail with their errors, never with their output", async () => {
    const fail = (script: string) => over('sh -c "$line"', () => run(script));
    await assert.rejects(fail("echo secret; echo why >&2; false; true"), { message: "why" });
    await assert.rejects(fail("echo secret; exit 3"), { message: "ssh ended with exit code 3" });
  });

  it("fail with the message of a login shell that does not run them", async () => {
    const login = "echo Please log in as ubuntu";
    await assert.rejects(
      over(login, () => run("true")),
      { message: "Please log in as ubuntu" },
    );
    await assert.rejects(
      over(login, async () => (await apiAt("ssh://far")).ping()),
      /as ubuntu/,
    );
  });

  it("say how to get ssh if it is missing, and nothing else", () =>
    withEnv({ PATH: path.join(dir, "none"), HOME: dir }, async () => {
      const advice = /ssh is not installed .* Next: .*ssh(?:-clients?)?$/;
      await assert.rejects(
        readFacts(openHost("far", signal), () => 0),
        advice,
      );
      await assert.rejects((await apiAt("ssh://far")).ping(), advice);
    }));
});
