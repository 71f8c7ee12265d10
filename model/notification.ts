/** The bodies of notifications. One text has to suit all chat systems: docs/monitoring.md has their rules. */
import type { Notice, Notification } from "../contract/api/notify-types.ts";
import type { Cluster, Node } from "../proto/generated.ts";

/** Below ntfy's 4,096 bytes for a message, and the 4,000 characters at which Slack splits one. Discord takes 2,000. */
const TEXT_BYTES_MAX = { usual: 3_500, discord: 1_900 };

/** With the text, below the 16 KiB of JSON that every version of ntfy reads. */
const FINDINGS_BYTES_MAX = 11_000;

/** Longest line of the text, so that one finding always fits. */
const LINE_CHARS_MAX = 700;

/** The part of a line that the next step may take. */
const NEXT_CHARS_MAX = 400;

const SENDER_CHARS_MAX = 64;

export type Sender = Pick<Notification, "ClusterID" | "ClusterName" | "Manager">;

/** Characters that are special in chat messages, and their replacements. */
const LOOK_ALIKES: Readonly<Record<string, string>> = {
  "@": "(at)",
  "<": "‹",
  ">": "›",
  "&": "＆",
  "`": "'",
  "*": "∗",
  "~": "∼",
  "[": "(",
  "]": ")",
  "|": "¦",
  "\\": "∖",
  "#": "♯",
  $: "＄",
};

/**
 * `text` as a single line without mentions, links, emoji codes or markup. Special characters are replaced with
 * look-alikes, because no escape syntax works in all chat systems.
 */
export function inert(text: string): string {
  return text
    .normalize("NFKC")
    .replaceAll(/[\p{C}\s]+/gu, " ")
    .replaceAll(/[@<>&`*~[\]|\\#$]/g, (char) => LOOK_ALIKES[char] ?? "")
    // An underscore inside a word is not emphasis, and the names of stack services contain one.
    .replaceAll(/(?<![a-z\d])_|_(?![a-z\d])/gi, "＿")
    // Schemes of URLs, and emoji codes.
    .replaceAll(/:(?=\S)/g, "∶")
    // Bare domains and addresses become links too. So their dots are bracketed, except in `skep.volume=` and
    // `deploy.labels`, which are not domains.
    .replaceAll(/(?<=\S)[.\u3002](?=[^\s\d.()"',;])(?!volume=|labels\))|(?<=www)\.(?=\d)/gi, "[.]")
    .replaceAll(/(?<=\d\.\d{1,3}\.\d{1,3})\.(?=\d)/g, "[.]");
}

/** At most `charsMax` characters of `text`, with an ellipsis if there were more. */
export function clipped(text: string, charsMax: number): string {
  const chars = Array.from(text.slice(0, 2 * charsMax + 1));
  return chars.length <= charsMax ? text : `${chars.slice(0, charsMax - 1).join("")}…`;
}

const bytesOf = (text: string): number => new TextEncoder().encode(text).length;

/** The first `texts` that fit into `bytesMax` with a separator each; at least one. */
function fitting(texts: readonly string[], bytesMax: number): readonly string[] {
  let bytes = 0;
  return texts.filter((text, at) => (bytes += bytesOf(text) + 1) <= bytesMax || at === 0);
}

/** The programs with which a command can begin in the advice of a finding (a problem that the health checks report). */
const PROGRAMS =
  "swarm|swarmd(?= (?:--|raft))|systemctl|journalctl|timedatectl|docker|restic|apt|apt-get|dnf|zypper|ufw|firewall-cmd|" +
  "nc|ss|ip(?= (?:-|link))|df|du|ps|findmnt|sysctl|nsenter|modprobe|mkdir|mount(?= -)|printf";

/** A word as `shellWord` quotes it. */
const QUOTED = String.raw`'[^']*'(?:\\''[^']*')*(?!\\)`;

/**
 * A command starts the text or follows a colon or "then", and ends with its clause. A quoted word outside of a command is
 * matched too, as the second group, because it is a user's text in which no command may be found.
 */
const COMMAND = new RegExp(
  String.raw`(?<=^|: |, then |then run )((?:${PROGRAMS}) (?:[^'"]|${QUOTED})+?)(?=$|(?<!\.)\.(?: |$)|, | \(|; (?!(?:${PROGRAMS}|dmesg) ))|(?<= )(${QUOTED})`,
);

/** A backtick would end the code, and chat systems act on angle brackets even inside it. */
const UNQUOTABLE = /[<>`]|[^ -~\p{L}\p{N}]/u;

/** The places in a word at which a mention, an entity or a link would begin. `.tar`, `.json` and `.volume=` are no domains. */
const ACTIVE_PLACES =
  /(?<=@)(?=\S)|(?<=&)(?=[^\s&])|(?<=\])(?=\()|(?<=[a-z]:)(?=[^\s\d])|(?<=[^\s/]\.)(?=\p{L})(?!(?:tar|json)(?: |$)|volume=)/giu;

/**
 * A command as inline code; undefined if it cannot be shown safely. Some chat systems show code as ordinary text, so
 * mentions and links are broken up with `''`, which a shell ignores both inside and outside of single quotes.
 */
function pasteable(command: string): string | undefined {
  if (UNQUOTABLE.test(command) || command.normalize("NFKC") !== command) return undefined;
  return `\`${command.replaceAll(ACTIVE_PLACES, "''")}\``;
}

/** Like {@link pasteable}, but as ordinary text, so only for a command without characters of markup. */
function pasteableAsProse(command: string): string | undefined {
  if (!/^(?:[a-z\d .,:=/'-]|(?<=[a-z\d])_(?=[a-z\d])|&&(?= ))+$/i.test(command)) return undefined;
  // Outside of code, emoji codes and addresses are active too.
  const morePlaces = /(?<=:)(?=[^\s'])|(?<=www\.|\d\.\d{1,3}\.\d{1,3}\.)(?=\d)/gi;
  return command.replaceAll(ACTIVE_PLACES, "''").replaceAll(morePlaces, "''");
}

/** Inert text of at most `charsMax` characters, with commands that can be pasted. A command is never cut. */
export function chatText(
  text: string,
  charsMax: number,
  showCommand: (command: string) => string | undefined = pasteable,
): string {
  let shown = "";
  // After each piece of prose come the two groups of a match, of which one is undefined.
  for (const [at, part] of text.split(COMMAND).entries()) {
    if (!part) continue;
    const code = at % 3 === 1 ? showCommand(part) : undefined;
    const next = shown + (code ?? inert(part));
    if (Array.from(next).length >= charsMax) return code ? `${shown}…` : clipped(next, charsMax);
    shown = next;
  }
  return shown;
}

function lineOf({ State, Level, Cause, Evidence, Next }: Notice): string {
  if (State === "resolved") return clipped(inert(`RESOLVED: ${Cause}`), LINE_CHARS_MAX);
  const next = Next && chatText(`. Next: ${Next}`, NEXT_CHARS_MAX);
  const problem = `${Level.toUpperCase()}: ${Cause}${Evidence && `: ${Evidence}`}`;
  // Show commands in the cause and evidence as prose, not as code: the evidence may quote a task's output, which must
  // not look like Skep's advice.
  const charsMax = LINE_CHARS_MAX - next.length;
  return chatText(clipped(problem, 2 * LINE_CHARS_MAX), charsMax, pasteableAsProse) + next;
}

function titleOf({ ClusterID, ClusterName, Manager }: Sender): string {
  const [swarm, manager] = [ClusterName ?? ClusterID.slice(0, 12), Manager].map((name) =>
    clipped(inert(name), SENDER_CHARS_MAX),
  );
  return `Swarm ${swarm}, manager ${manager}`;
}

/** The swarm and the manager `nodeId`, as its notifications name them. */
export function senderOf(
  cluster: Cluster | undefined,
  node: Node | undefined,
  nodeId: string,
): Sender {
  const ClusterName = cluster?.spec?.displayName;
  return {
    ClusterID: cluster?.id ?? "",
    ...(ClusterName && { ClusterName }),
    Manager: node?.description?.hostname || nodeId,
  };
}

/** The format that the service at a URL needs; empty for Skep's own. The hosts vary, so the path decides. */
export function formatAt({ pathname, searchParams }: URL): string {
  if (/^\/api(?:\/v\d+)?\/webhooks\/\d+\/[\w-]+\/?$/.test(pathname)) return "discord";
  if (/\/workflows\/\w+\/triggers\/manual\/paths\/invoke\/?$/.test(pathname)) return "teams";
  return pathname.endsWith("/message") && searchParams.has("token") ? "gotify" : "";
}

export function bodyOf(message: Notification, format = ""): string {
  const [title, ...lines] = message.text.split("\n");
  if (format === "discord")
    return JSON.stringify({ content: message.text, allowed_mentions: { parse: [] } });
  // Gotify's app is silent below priority 4.
  if (format === "gotify") return JSON.stringify({ title, message: lines.join("\n"), priority: 5 });
  if (format !== "teams") return JSON.stringify(message);
  const body = [title, ...lines].map((text) => ({ type: "TextBlock", text, wrap: true }));
  const content = { type: "AdaptiveCard", version: "1.2", body };
  const card = { contentType: "application/vnd.microsoft.card.adaptive", content };
  return JSON.stringify({ type: "message", attachments: [card] });
}

/** A message with the first notices of `queue`: as many as fit into the format's size, and at least one. */
export function notificationOf(
  queue: readonly Notice[],
  sender: Sender,
  format = "",
): Notification {
  const asJson = queue.map((notice) => JSON.stringify(notice));
  const first = queue.slice(0, fitting(asJson, FINDINGS_BYTES_MAX).length);
  const title = titleOf(sender);
  const bytesMax = format === "discord" ? TEXT_BYTES_MAX.discord : TEXT_BYTES_MAX.usual;
  const lines = fitting(first.map(lineOf), bytesMax - bytesOf(title) - 1);
  // Other formats have only the text, so a notice without a line waits for the next message.
  const Findings = format === "" ? first : first.slice(0, lines.length);
  const more = Findings.length - lines.length;
  const rest = more > 0 ? [`and ${more} more. Next: swarm doctor`] : [];
  return { text: [title, ...lines, ...rest].join("\n"), ...sender, Findings };
}

export function testNotification(sender: Sender): Notification {
  const hint = sender.ClusterName ? "" : ". To name this swarm: `swarm update --name NAME`";
  const text = `${titleOf(sender)}\nTEST: notifications arrive here${hint}`;
  return { text, ...sender, Findings: [] };
}
