/**
 * The binary format of a compiled filter: a header, the referenced properties, and nodes of
 * `NODE_BYTES` each. Strings and nodes are addressed by their offset from the start. JavaScript and
 * AssemblyScript both read this file, so all values are literals.
 */

/** The head: how many properties there are, and the node that decides. */
export const ROOT_AT = 4
export const PROPERTIES_AT = 8
/**
 * Of a property: its name and the name's size; then the module's own, its value's start and end.
 */
export const PROPERTY_BYTES = 16
export const MAX_FILTER_PROPERTIES = 16
export const NODES_AT = 264
export const NODE_BYTES = 32

/** SQL's three truth values, and the result that defers to JavaScript. */
export const FALSE = 0
export const TRUE = 1
export const NULL = 2
export const UNDECIDED = 3

/** Kinds of nodes. After the kind: the values that its comment names. */
/** a result */
export const CONSTANT = 0
/** a node */
export const NOT = 1
/** two nodes */
export const AND = 2
/** two nodes */
export const OR = 3
/** a property */
export const IS_NULL = 4
/** a property in the place of a condition */
export const IS_TRUE = 5
/** a property, a sign, a type, the number */
export const COMPARE = 6
/** a property, where the texts begin, how many there are, whether it is negated */
export const IN = 7
/** a property, where the text begins, a test, whether it is negated */
export const TEXT_TEST = 8

/** Types of numbers in Java. */
export const DOUBLE = 0
export const INT = 1
export const LONG = 2

export const EQUAL = 0
export const LESS = 1
export const LESS_OR_EQUAL = 2
export const GREATER = 3
export const GREATER_OR_EQUAL = 4

export const CONTAINS = 0
export const STARTS_WITH = 1
export const ENDS_WITH = 2
