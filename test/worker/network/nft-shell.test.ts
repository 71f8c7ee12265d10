import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NftShell } from "../../../worker/network/kernel/nft/nft-shell.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";
import { eventually } from "../../fakes/eventually.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

/**
 * Answers like `nft`, and notes its process id and every command. The file `cli` says how it is built. Like readline,
 * it then wraps the echoed line at the width of the terminal.
 */
const PROGRAM = `#!/bin/sh
cd "$(dirname "$0")" || exit
read -r cli <cli
if [ "$1" = -f ]; then
  ! tee -a files | grep refused >&2
  exit
fi
echo $$ >>started
echo "$PLACE" >place
case $cli in
no) echo "$0: interactive CLI not supported in this build" >&2 && exit 1 ;;
readline | prompt) prompt='nft> ' ;;
esac
while printf %s "$prompt" && read -r line; do
  [ "$cli" != readline ] || echo "$line" | fold -w $((\${COLUMNS:-80} - 5))
  case $line in
  describe*) echo 'payload expression, datatype inet_service (internet network service), 16 bits' ;;
  refused*) printf '%s\\n' 'Error: No such file or directory' "$line" >&2 ;;
  hang*) echo "$line" >>commands && kill -STOP $$ ;;
  die*) echo 'out of memory' && exit 1 ;;
  *) echo "$line" >>commands ;;
  esac
done
echo $$ >>ended
`;

describe("the long-running nft", () => {
  let directory: string;
  let program: string;
  let shell: NftShell;
  const clock = new SimClock();
  const tools = new Tools(clock);
  const linesOf = async (name: string): Promise<readonly string[]> => {
    const text = await readFile(join(directory, name), "utf8").catch(() => "");
    return text.split("\n").slice(0, -1);
  };
  const buildWith = (cli: string): Promise<void> => writeFile(join(directory, "cli"), `${cli}\n`);

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "skep-nft-"));
    program = join(directory, "nft");
    await buildWith("editline");
    await writeFile(program, PROGRAM, { mode: 0o700 });
    shell = new NftShell(tools, clock, program);
  });

  afterEach(async () => {
    shell.close();
    await rm(directory, { recursive: true, maxRetries: 20, retryDelay: 50 });
  });
  after(() => tools.close());

  for (const [cli, prints] of [
    ["editline", "only answers"],
    ["readline", "prompts and lines"],
    ["prompt", "prompts"],
  ] as const)
    it(`gets each transaction as one line, and continues after an error, if it prints ${prints}`, async () => {
      await buildWith(cli);
      const long = `add ${"x".repeat(16_380)}`;
      await shell.run(["add one", "add two"]);
      await assert.rejects(shell.run(["refused"]), {
        message: "nft refused: Error: No such file or directory\nrefused",
      });
      await shell.run([long]);
      assert.deepEqual(await linesOf("commands"), ["add one; add two", long]);
      assert.equal((await linesOf("started")).length, 1);
    });

  it("is tried only once if nft has no interactive mode, after which transactions use files", async () => {
    await buildWith("no");
    await shell.run(["add one", "add two"]);
    await assert.rejects(shell.run(["refused"]), { code: "unavailable", message: /refused$/ });
    assert.deepEqual(await linesOf("files"), ["add one", "add two", "refused"]);
    assert.equal((await linesOf("started")).length, 1);
  });

  it("runs in the tools' namespace, and reports why it cannot enter it", async () => {
    shell = new NftShell(new Tools(clock, ["env", "PLACE=fabric"]), clock, program);
    await shell.run(["add one"]);
    assert.deepEqual(await linesOf("place"), ["fabric"]);
    const closed = new Tools(clock, ["sh", "-c", "echo no namespace >&2"]);
    await assert.rejects(new NftShell(closed, clock, program).run(["add two"]), {
      message: "nft ended: no namespace",
    });
  });

  it("is replaced when it has exited", async () => {
    await assert.rejects(shell.run(["die"]), { code: "unavailable", message: /nft ended: out of/ });
    await shell.run(["add one"]);
    assert.equal((await linesOf("started")).length, 2);
  });

  it("is killed and replaced when it does not answer", async () => {
    const hanging = assert.rejects(shell.run(["hang"]), /nft did not answer within 10 s/);
    await eventually("it hangs", async () => (await linesOf("commands")).includes("hang"));
    await clock.advance(10_000);
    await hanging;
    await shell.run(["add one"]);
    assert.equal((await linesOf("started")).length, 2);
  });

  it("is replaced after a thousand lines, all of which take effect", async () => {
    const numbers = Array.from({ length: 1_001 }, (_, at) => `add ${at}`);
    for (const command of numbers) await shell.run([command]);
    assert.deepEqual(await linesOf("commands"), numbers);
    assert.equal((await linesOf("started")).length, 2);
    await eventually("the first one ends", async () => (await linesOf("ended")).length === 1);
  });

  it("exits after an idle period", async () => {
    await shell.run(["add one"]);
    shell.rest();
    assert.deepEqual(await linesOf("ended"), []);
    shell.rest();
    await eventually("it ends", async () => (await linesOf("ended")).length === 1);
  });
});
