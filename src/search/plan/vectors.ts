/** Reads and writes the vectors in rows of `embeddings`. */

export const dimensionsMax = 8192;
export const defaultCollection = 'default';

/** A vector of length 1, or why there is none. */
export function unitVector(numbers: ArrayLike<number>): Float32Array | string {
  if (numbers.length < 1 || numbers.length > dimensionsMax)
    return `the vector has ${numbers.length} dimensions; it takes 1 to ${dimensionsMax}`;
  const vector = Float32Array.from(numbers);
  let squares = 0;
  for (const number of vector) squares += number * number;
  if (!Number.isFinite(squares)) return 'the vector holds NaN, or a number too large for float32';
  if (squares === 0) return 'the vector is all zeros, which has no cosine';
  const length = Math.sqrt(squares);
  for (let i = 0; i < vector.length; i++) vector[i] = (vector[i] as number) / length;
  return vector;
}

/** Copies, because a float array must begin at an aligned address. */
export const floatsOf = (bytes: Uint8Array): Float32Array =>
  new Float32Array(Uint8Array.prototype.slice.call(bytes).buffer);

export const bytesOfVector = (vector: Float32Array): Buffer =>
  Buffer.from(vector.buffer, vector.byteOffset, vector.byteLength);

/** The unit vector of a row's value, why it is unusable, or null if the value has none. */
export function vectorIn(value: Readonly<Record<string, unknown>>): Float32Array | string | null {
  const { vector = null, vectorBase64 = null, collection = null } = value;
  if (vector === null && vectorBase64 === null) return null;
  if (collection !== null && typeof collection !== 'string') return 'collection is not text';
  if (vector !== null)
    return Array.isArray(vector) && vector.every((number) => typeof number === 'number')
      ? unitVector(vector)
      : 'vector is not a list of numbers';
  if (typeof vectorBase64 !== 'string' || !/^[\w+/\s-]*={0,2}\s*$/.test(vectorBase64))
    return 'vectorBase64 is not base64';
  const bytes = Buffer.from(vectorBase64, 'base64');
  if (bytes.length % 4 !== 0) return 'vectorBase64 does not hold whole float32 numbers';
  return unitVector(floatsOf(bytes));
}

/** The cosine of two unit vectors. */
export function dot(a: Float32Array, b: Float32Array, offsetInB = 0): number {
  let sum = 0;
  for (let i = 0; i < a.length; i++) sum += (a[i] as number) * (b[offsetInB + i] as number);
  return sum;
}
