/** Reads from a Dockerfile what must be known before it is built. */

interface Instruction {
  /** In upper case. */
  readonly name: string;
  readonly flags: readonly string[];
  readonly rest: string;
}

interface Stage {
  readonly name: string | undefined;
  /** The images and stages that it starts from, copies from or mounts. */
  readonly sources: string[];
}

const HEREDOC = /(?:^|\s)\d*<<-?(["']?)([A-Za-z_][\w.-]*)\1(?=\s|$)/g;
const QUOTED = /(?<!<<-?)(?<=\s|=)(?:"(?:[^"\\]|\\.)*"|'[^']*')/g;
const VARIABLE = /\$(?:(\w+)|\{(\w+)(?::?-([^}]*))?\})/g;
/** The legacy builder leaves these arguments empty. */
const PLATFORM_ARGUMENT = /(?<=^|\s|\$\{?)(?:TARGET|BUILD)(?:PLATFORM|OS|ARCH|VARIANT)(?=$|[\s}/])/;
/** Docker's standard `# syntax=` frontend. Many files name it without using anything that needs BuildKit. */
const USUAL_SYNTAX = /(?:^|\/)docker\/dockerfile(?:[:@]|$)/;
const LEGACY_FLAG = /^--(?:from|chown)=/;

/** The words that end the here-documents of an instruction. */
function heredocsOf({ name, rest }: Instruction): readonly string[] {
  if (!["RUN", "COPY", "ADD"].includes(name)) return [];
  return [...rest.replaceAll(QUOTED, "").matchAll(HEREDOC)].map(([, , word = ""]) => word);
}

function instructionsOf(text: string): readonly Instruction[] {
  const continued = /^#\s*escape\s*=\s*`/im.test(text) ? /`\s*$/ : /\\\s*$/;
  const all: Instruction[] = [];
  let ends: readonly string[] = [];
  let begun = "";
  for (const line of text.split(/\r?\n/)) {
    if (ends.length > 0) ends = ends.slice(line.trim() === ends[0] ? 1 : 0);
    else if (/^\s*(?:#|$)/.test(line)) continue;
    else if (continued.test(line)) begun += line.replace(continued, "");
    else {
      const [name = "", ...words] = (begun + line).trim().split(/\s+/);
      const count = [...words, ""].findIndex((word) => !word.startsWith("--"));
      const rest = words.slice(count).join(" ");
      const instruction = { name: name.toUpperCase(), flags: words.slice(0, count), rest };
      all.push(instruction);
      [begun, ends] = ["", heredocsOf(instruction)];
    }
  }
  return all;
}

/** The first thing in a Dockerfile that the legacy builder would refuse or get wrong. */
export function buildKitFeature(text: string): string | undefined {
  const [, syntax] = /^\uFEFF?(?:#.*=.*\r?\n)*#\s*syntax\s*=\s*(\S+)/i.exec(text) ?? [];
  if (syntax && !USUAL_SYNTAX.test(syntax)) return `the syntax ${syntax}`;
  for (const instruction of instructionsOf(text)) {
    const { name, flags, rest } = instruction;
    if (heredocsOf(instruction).length > 0) return `${name} with a here-document`;
    const flag = flags.find((one) => !LEGACY_FLAG.test(one));
    if (flag && ["RUN", "COPY", "ADD"].includes(name)) return `${name} ${flag.replace(/=.*/, "")}`;
    if (name === "ADD" && /^(?:git@|\S+:\/\/\S+\.git(?:#\S*)?\s)/.test(rest))
      return "ADD of a Git repository";
    const names = name === "ARG" ? rest : name === "FROM" ? [...flags, rest].join(" ") : "";
    const [argument] = PLATFORM_ARGUMENT.exec(names) ?? [];
    if (argument) return `the argument ${argument}`;
  }
  return undefined;
}

/** The images that the stage `target`, or else the last one, is made from. One whose name is not known contains `$`. */
export function baseImages(
  text: string,
  target: string | undefined,
  given: Readonly<Record<string, string>>,
): readonly string[] {
  const values = new Map<string, string>();
  const expand = (word: string): string =>
    word
      .replaceAll(/["']/g, "")
      .replaceAll(
        VARIABLE,
        (all, plain?: string, braced?: string, fallback?: string) =>
          values.get(plain ?? braced ?? "") ||
          (fallback ?? values.get(plain ?? braced ?? "") ?? all),
      );
  const stages: Stage[] = [];
  for (const { name, flags, rest } of instructionsOf(text)) {
    const words = rest.split(" ");
    if (name === "FROM")
      stages.push({ name: words[2]?.toLowerCase(), sources: [expand(words[0] ?? "")] });
    for (const word of name === "ARG" && stages.length === 0 ? words : []) {
      const [key = "", value] = word.split(/=(.*)/);
      const preset = PLATFORM_ARGUMENT.test(key) ? `$${key}` : "";
      values.set(key, given[key] ?? (value === undefined ? preset : expand(value)));
    }
    const sources = flags.flatMap((flag) => /(?:^--|[=,])from=([^,]+)/.exec(flag)?.[1] ?? []);
    stages.at(-1)?.sources.push(...sources.map(expand));
  }
  const last = target ? stages.find(({ name }) => name === target.toLowerCase()) : stages.at(-1);
  const needed = new Set(last ? [last] : []);
  const images = new Set<string>();
  for (const stage of needed)
    for (const source of stage.sources) {
      // A source with an unresolved variable may name any stage. A name that matches only a later stage may also be an
      // image's.
      const meant = stages.filter(
        ({ name }, at) =>
          source.includes("$") || name === source.toLowerCase() || `${at}` === source,
      );
      for (const other of meant) needed.add(other);
      const isEarlier = meant.some((other) => stages.indexOf(other) < stages.indexOf(stage));
      if (source.includes("$") || !isEarlier) images.add(source);
    }
  return [...images];
}
