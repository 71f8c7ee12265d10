import assert from "node:assert/strict";
import type { Notice } from "../../lib/docker-api/notify-types.ts";
import { inert, notificationOf } from "../../model/notification.ts";

const PIECES = [
  ...Array.from("@<>&`*~_[]()|\\#$:.。＠\n\u202E"),
  ..."a|com|www|https://|<!channel>|@here|&#64;|10.0.0.1|\\n|:tada:| ".split("|"),
];
const ACTIVE =
  /[@＠<>&`*~|\\#$\n\u202E]|\]\(|:\S|\w[.。][a-z]|\d\.\d+\.\d+\.\d|(?<![a-z\d])_|_(?![a-z\d])/;

describe("the body of a notification", () => {
  it("has no mention, link or markup for any combination of three text fragments", () => {
    const texts = PIECES.flatMap((a) => PIECES.flatMap((b) => PIECES.map((c) => a + b + c)));
    assert.deepEqual(
      texts.filter((text) => ACTIVE.test(inert(text))),
      [],
    );
  });

  it("leaves ordinary names and commands as they are", () => {
    const text = "shop_web.1 failed (3 times, 1.5 s): exit 1. Next: swarm logs --tail 20 shop_web";
    assert.equal(inert(text), text);
  });

  it("stays within the limits of ntfy and Slack, and says what was omitted", () => {
    for (const char of ["a", "@", "😀", "\u0001", "ﷺ"]) {
      const long = char.repeat(300);
      const Subject = { Kind: "service", ID: "s", Name: long } as const;
      const notice: Notice = {
        State: "new",
        Code: "c",
        Level: "broken",
        Subject,
        Cause: long,
        Evidence: long,
        Next: long,
      };
      const message = notificationOf(
        Array.from({ length: 100 }, () => notice),
        { ClusterID: "c".repeat(25), Manager: long },
      );
      assert.ok(Buffer.byteLength(message.text) < 4_000, char);
      assert.ok(Buffer.byteLength(JSON.stringify(message)) < 16_384, char);
      const shown = message.text.match(/^BROKEN/gm)?.length ?? 0;
      const more = Number(/and (\d+) more/.exec(message.text)?.[1] ?? 0);
      assert.ok(shown > 0, char);
      assert.equal(shown + more, message.Findings.length);
    }
  });
});
