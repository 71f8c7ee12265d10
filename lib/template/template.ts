import { templateError } from "./error.ts";
import type { TemplateFunction, TemplateFunctions } from "./functions.ts";
import {
  parseTemplate,
  type Base,
  type Block,
  type Commands,
  type Node,
  type Operand,
  type Pipeline,
} from "./parse.ts";
import { entriesOf, formatValue, isTruthy, readField, scalarText } from "./value.ts";

export type Template = (data: unknown) => string;

export interface TemplateOptions {
  readonly functions: TemplateFunctions;
  /**
   * How a missing field is handled: as Go's `<no value>`, or as an error. With `error`, printing a map or list and
   * `range` over a scalar are errors too.
   */
  readonly missing: "no value" | "error";
  /** Bounds for templates of unknown origin; none by default. */
  readonly limits?: TemplateLimits;
}

export interface TemplateLimits {
  /** Evaluated nodes and loop iterations. A node with many or large values counts as several steps. */
  readonly steps: number;
  /** Length of the result. */
  readonly characters: number;
}

/** The number of values and characters that count as one more step. */
const PER_STEP = { values: 16, characters: 256 };

/** The scope of a node. An inner block can assign to the variables of an outer one. */
interface Frame {
  readonly dot: unknown;
  readonly variables: Map<string, { value: unknown }>;
  readonly outer?: Frame;
}

/**
 * Compiles a template of Go's text/template: fields, variables, pipelines, `if`, `range`, `with` and
 * the functions of `options`. Throws `invalid` when it does not parse; the compiled template throws
 * `invalid` when it cannot be evaluated.
 */
export function compileTemplate(source: string, options: TemplateOptions): Template {
  const nodes = parseTemplate(source);
  return (data) =>
    new Evaluation(options).text(nodes, {
      dot: data,
      variables: new Map([["$", { value: data }]]),
    });
}

class Evaluation {
  readonly #options: TemplateOptions;
  readonly #isStrict: boolean;
  #steps = 0;
  #characters = 0;

  constructor(options: TemplateOptions) {
    this.#options = options;
    this.#isStrict = options.missing === "error";
  }

  text(nodes: readonly Node[], frame: Frame): string {
    return nodes.map((node) => this.#node(node, frame)).join("");
  }

  #node(node: Node, frame: Frame): string {
    this.#step(1);
    if (node.kind === "text") return this.#counted(node.text);
    if (node.kind !== "print") return this.#block(node, frame);
    const value = this.#value(node.pipeline.commands, frame);
    if (node.pipeline.names.length > 0) {
      setVariables(node.pipeline, frame, [value]);
      return "";
    }
    return this.#counted(this.#isStrict ? scalarText(value) : formatValue(value));
  }

  #step(count: number): void {
    this.#steps += count;
    const max = this.#options.limits?.steps ?? Infinity;
    if (this.#steps > max) throw templateError("it never seems to end");
  }

  /** Counts the cost of a value, even if it is not printed: a variable can double in each action. */
  #used<T>(value: T): T {
    if (!this.#options.limits) return value;
    const values = typeof value === "object" && value !== null ? Object.keys(value).length : 0;
    const characters = typeof value === "string" ? value.length : 0;
    this.#step((1 + values) / PER_STEP.values + characters / PER_STEP.characters);
    return value;
  }

  #counted(text: string): string {
    this.#characters += text.length;
    const max = this.#options.limits?.characters ?? Infinity;
    if (this.#characters > max) throw templateError(`it comes to more than ${max} characters`);
    return text;
  }

  #block({ kind, pipeline, body, otherwise }: Block, frame: Frame): string {
    const value = this.#value(pipeline.commands, frame);
    if (kind === "range") {
      const entries = this.#entries(value);
      if (entries.length === 0) return this.text(otherwise, inner(frame, frame.dot));
      return entries
        .map(([key, item]) => {
          this.#step(1);
          const each = inner(frame, item);
          setVariables(pipeline, each, pipeline.names.length === 2 ? [key, item] : [item]);
          return this.text(body, each);
        })
        .join("");
    }
    const isTrue = isTruthy(value);
    const own = inner(frame, kind === "with" && isTrue ? value : frame.dot);
    setVariables(pipeline, own, [value]);
    return this.text(isTrue ? body : otherwise, own);
  }

  #entries(value: unknown): readonly (readonly [unknown, unknown])[] {
    if (typeof value === "object" && value !== null) return entriesOf(value);
    if (this.#isStrict && isTruthy(value))
      throw templateError(`range can't iterate over ${formatValue(value)}`);
    return [];
  }

  #value(commands: Commands, frame: Frame): unknown {
    let piped: readonly unknown[] = [];
    for (const command of commands) piped = [this.#used(this.#command(command, piped, frame))];
    return piped[0];
  }

  #command(command: readonly Operand[], piped: readonly unknown[], frame: Frame): unknown {
    const [head, ...rest] = command as readonly [Operand, ...Operand[]];
    const called =
      head.kind === "function" ? this.#function(head.name) : this.#operand(head, frame);
    const args = [...rest.map((operand) => this.#used(this.#operand(operand, frame))), ...piped];
    if (typeof called === "function") return (called as TemplateFunction)(...args);
    if (args.length > 0) throw templateError("can't give arguments to a value");
    return called;
  }

  #function(name: string): TemplateFunction {
    const { functions } = this.#options;
    const found = Object.hasOwn(functions, name) ? functions[name] : undefined;
    if (!found) throw templateError(`function "${name}" not defined`);
    return found;
  }

  #operand(operand: Operand, frame: Frame): unknown {
    switch (operand.kind) {
      case "constant":
        return operand.value;
      case "function":
        return this.#function(operand.name)();
      case "field":
        return this.#field(this.#base(operand.base, frame), operand.path);
    }
  }

  #base(base: Base, frame: Frame): unknown {
    switch (base.kind) {
      case "dot":
        return frame.dot;
      case "pipeline":
        return this.#value(base.commands, frame);
      case "variable":
        return variable(base.name, frame).value;
    }
  }

  #field(from: unknown, path: readonly string[]): unknown {
    return path.reduce((value, name) => {
      const isMissing = typeof value !== "object" || value === null || !Object.hasOwn(value, name);
      if (this.#isStrict && isMissing) throw templateError(`there is no field .${path.join(".")}`);
      return readField(value, name);
    }, from);
  }
}

function inner(outer: Frame, dot: unknown): Frame {
  return { dot, variables: new Map(), outer };
}

function variable(name: string, { variables, outer }: Frame): { value: unknown } {
  const found = variables.get(name) ?? (outer && variable(name, outer));
  if (!found) throw templateError(`undefined variable "${name}"`);
  return found;
}

function setVariables(
  { names, assigns }: Pipeline,
  frame: Frame,
  values: readonly unknown[],
): void {
  for (const [index, name] of names.entries()) {
    if (assigns) variable(name, frame).value = values[index];
    else frame.variables.set(name, { value: values[index] });
  }
}
