import assert from "node:assert/strict";
import { compareSync } from "bcryptjs";
import { accountsIn, hashAhead, usersIn } from "../../../manager/sites/passwords.ts";
import { make } from "../../../proto/codec.ts";

const secretOf = (data: string | Buffer) =>
  make("Secret", { id: "s", spec: make("SecretSpec", { data: Buffer.from(data) }) });
const bcrypt = (cost: string) => `$2y$${cost}$${"hush".padEnd(53, "a")}`;

describe("the passwords of a site", () => {
  it("are read from files as people save them", () => {
    const text = "\uFEFFann:a:b c \r\n\r\n# bo:no\r\nbö:ü\r\n";
    for (const data of [text, Buffer.from(text, "utf16le"), "ann:a:b c\rbö:ü"])
      assert.deepEqual(usersIn(secretOf(data)), [
        { name: "ann", password: "a:b c" },
        { name: "bö", password: "ü" },
      ]);
  });

  for (const [data, message] of [
    ["hush", /line 1 is not USER:PASSWORD/],
    ["a:b\nhush:", /line 2 is not USER:PASSWORD/],
    ["hush:a\nhush:b", /line 2 repeats a user/],
    ["{env.hush}:a", /user name/],
    [`a:${bcrypt("13")}`, /cost of 4 to 12/],
    [`a:${bcrypt("05").slice(0, -1)}`, /not bcrypt/],
    [`a:${bcrypt("05").replaceAll("$", "$$$$")}`, /not bcrypt/],
    ["a:$apr1$hush$hush", /htpasswd -nB/],
    ["a:{SHA}hush", /not bcrypt/],
    [`a:${"hush".repeat(19)}`, /72 bytes/],
    ["# hush", /1 to 100 lines/],
    [Buffer.from("a:hush\xe9", "latin1"), /not valid UTF-8/],
  ] as const)
    it(`refuse ${JSON.stringify(String(data))} without quoting it, and let nobody in`, () => {
      assert.throws(() => usersIn(secretOf(data)), { code: "invalid", message });
      assert.throws(
        () => usersIn(secretOf(data)),
        ({ message: text }: Error) => !text.includes("hush"),
      );
      assert.deepEqual(accountsIn(secretOf(data)), []);
    });

  it("get the same hashes from every leader, which does other work between them", async () => {
    const text = `ann:a\nbo:b\ncy:${bcrypt("12")}`;
    const [here, there] = [secretOf(text), secretOf(text)];
    let turns = 0;
    await hashAhead(
      [here, here],
      {
        turn: async () => {
          turns++;
        },
      },
      new AbortController().signal,
    );
    assert.equal(turns, 3);
    assert.deepEqual(accountsIn(here), accountsIn(there));
    assert.ok(compareSync("a", accountsIn(here)[0]!.hash));
    assert.equal(accountsIn(here)[2]!.hash, bcrypt("12"));
  });
});
