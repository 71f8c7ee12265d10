import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { shellWord } from "../../lib/words.ts";
import { recoveryAdvice } from "../../contract/lost-data.ts";
import type { Notice } from "../../contract/api/notify-types.ts";
import { bodyOf, chatText, inert, notificationOf } from "../../model/notification.ts";

const PIECES = [
  ...Array.from("@<>&`*~_[]()|\\#$:.。＠\n\u202E"),
  ..."a|com|www|https://|<!channel>|@here|&#64;|10.0.0.1|\\n|:tada:| ".split("|"),
];
const ACTIVE =
  /[@＠<>&`*~|\\#$\n\u202E]|\]\(|:\S|\w[.。][a-z]|\d\.\d+\.\d+\.\d|(?<![a-z\d])_|_(?![a-z\d])/;

const SENDER = { ClusterID: "c", Manager: "m1" };

const noticeWith = (text: string): Notice => ({
  State: "new",
  Code: "c",
  Level: "broken",
  Subject: { Kind: "service", ID: "s", Name: text },
  Cause: text,
  Evidence: text,
  Next: text,
});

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

  it("shows the commands of advice as code, unchanged", () => {
    for (const [next, shown] of Object.entries({
      "on m1: nc -vz 192.168.77.1 2377": "on m1: `nc -vz 192.168.77.1 2377`",
      "if they have moved: swarm rejoin 10.0.0.1:2377 [fd00::1]:2377":
        "if they have moved: `swarm rejoin 10.0.0.1:2377 [fd00::1]:2377`",
      "start it. If it is gone: swarm node demote m2 && swarm node rm m2. Then wait":
        "start it. If it is gone: `swarm node demote m2 && swarm node rm m2`. Then wait",
      "du -xh / | sort -h | tail; docker system df -v":
        "`du -xh / | sort -h | tail; docker system df -v`",
      "swarm volume choose '/a. b, c' --node NODE, or wait":
        "`swarm volume choose '/a. b, c' --node NODE`, or wait",
      "swarm backup volume save db file.tar": "`swarm backup volume save db file.tar`",
      "start node w1, then swarm volume choose data --node w1":
        "start node w1, then `swarm volume choose data --node w1`",
      "swarm volume rm cut…": "swarm volume rm cut...",
    }))
      assert.equal(chatText(next, 400), shown);
  });

  it("keeps mentions and links out of commands, whose arguments a shell still reads as they were", () => {
    const names = PIECES.flatMap((a) => PIECES.flatMap((b) => PIECES.map((c) => a + b + c)));
    const pasted = names.flatMap((name) => {
      const text = chatText(`swarm ${shellWord(name)}`, 400);
      const [, code] = /^`swarm ([^`]*)`$/.exec(text) ?? [];
      assert.doesNotMatch(text, /@\w|[<>＠\n\u202E]|&#|\]\(|:\/\/|\w[.。][a-z]/, name);
      assert.doesNotMatch(text.replaceAll(/`[^`]*`/g, ""), ACTIVE, name);
      return code === undefined ? [] : [{ name, code }];
    });
    assert.ok(pasted.length > names.length / 3);
    const input = pasted.map(({ code }) => `printf '%s\\n' ${code}`).join("\n");
    const read = execFileSync("sh", { input, encoding: "utf8" });
    assert.deepEqual(
      read.split("\n").slice(0, -1),
      pasted.map(({ name }) => name),
    );
  });

  it("finds no command in a user's path, and cuts none short at one", () => {
    for (const path of [
      "/a: docker volume prune -af, b",
      "/it's. Then: docker volume prune -af, b",
      "/srv/data.",
      "/srv/data,",
    ]) {
      const advice = recoveryAdvice({ node: "w1", volumes: [], directories: [path] });
      assert.deepEqual(chatText(advice, 400).match(/`[^`]*`/g), [
        `\`swarm volume choose ${shellWord(path)} --node NODE\``,
      ]);
    }
  });

  it("shows a command in a task's output as text", () => {
    const notice = { ...noticeWith("Next: swarm volume rm db"), Next: "" };
    assert.doesNotMatch(notificationOf([notice], SENDER).text, /`/);
  });

  it("leaves commands and labels in the evidence so that they can be pasted, without links", () => {
    const shown = (Evidence: string) =>
      notificationOf([{ ...noticeWith("c"), Evidence, Next: "" }], SENDER).text.split("c: ")[1];
    for (const text of [
      "If it is disposable (also in its deploy.labels): swarm service update --label-add skep.volume=start-empty shop_db. Then wait",
      "update with the label skep.volume=start-empty",
      "To go on: swarm node activate m1 && swarm service move db.1",
    ])
      assert.equal(shown(text), text);
    assert.equal(
      shown("Or: swarm volume choose /srv/a.com --node 10.0.0.1"),
      "Or: swarm volume choose /srv/a.''com --node 10.0.0.''1",
    );
    for (const piece of PIECES)
      for (const word of [`a${piece}com`, `${piece}a${piece}`])
        assert.doesNotMatch(
          shown(`Or: swarm x ${word}`)?.replaceAll(":''", "").replaceAll("&& ", "") ?? "@",
          ACTIVE,
        );
  });

  it("keeps the next step of a long finding whole, and names the swarm", () => {
    const notice = { ...noticeWith("a".repeat(400)), Next: "swarm task why web" };
    const { text } = notificationOf([notice], { ...SENDER, ClusterName: "shop @here" });
    assert.match(text, /^Swarm shop \(at\)here, manager m1\n.*…\. Next: `swarm task why web`$/);
  });

  it("has the fields that Discord, Gotify and Teams read, with inert text only", () => {
    const message = notificationOf([{ ...noticeWith("@everyone"), State: "resolved" }], SENDER);
    const title = "Swarm c, manager m1";
    const line = "RESOLVED: (at)everyone";
    const body = (format: string): unknown => JSON.parse(bodyOf(message, format));
    assert.deepEqual(body(""), message);
    assert.deepEqual(body("discord"), {
      content: `${title}\n${line}`,
      allowed_mentions: { parse: [] },
    });
    assert.deepEqual(body("gotify"), { title, message: line, priority: 5 });
    const blocks = [title, line].map((text) => ({ type: "TextBlock", text, wrap: true }));
    const content = { type: "AdaptiveCard", version: "1.2", body: blocks };
    assert.deepEqual(body("teams"), {
      type: "message",
      attachments: [{ contentType: "application/vnd.microsoft.card.adaptive", content }],
    });
  });

  it("stays within Discord's 2,000 characters, and has a line for each notice that it takes", () => {
    for (const text of ["a", ...["a", "@", "😀", "ﷺ"].map((char) => char.repeat(300))]) {
      const queue = Array.from({ length: 100 }, () => noticeWith(text));
      const message = notificationOf(queue, { ClusterID: "c", Manager: text }, "discord");
      assert.ok(message.text.length <= 2_000, text);
      assert.equal(message.text.match(/^BROKEN/gm)?.length, message.Findings.length);
    }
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
