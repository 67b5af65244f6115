import { expect, test } from 'vitest';
import { AgentError, asAgentError, errorText, systemCode, withoutCode } from '#base/error.ts';

test('an AgentError is passed on unchanged', () => {
  const error = new AgentError('conflict', 'is at version 4');
  expect(asAgentError(error)).toBe(error);
  expect(error.name).toBe('AgentError');
  expect(error).toBeInstanceOf(Error);
});

test('anything else becomes internal and keeps its cause', () => {
  const cause = new TypeError('no such thing');
  expect(asAgentError(cause)).toMatchObject({ code: 'internal', message: 'no such thing', cause });
  expect(asAgentError('text')).toMatchObject({ code: 'internal', message: 'text', cause: 'text' });
  expect(asAgentError(undefined)).toMatchObject({ code: 'internal', message: 'undefined' });
});

test('the text of an error is its message, and other values are converted to text', () => {
  expect(errorText(new TypeError('no such thing'))).toBe('no such thing');
  expect(errorText('text')).toBe('text');
  expect(errorText(undefined)).toBe('undefined');
});

test('the code of the operating system, or an empty text where there is none', () => {
  expect(systemCode(Object.assign(new Error('no such file'), { code: 'ENOENT' }))).toBe('ENOENT');
  for (const thrown of [new Error('x'), new DOMException('x'), 'text', null, undefined])
    expect(systemCode(thrown)).toBe('');
});

test('a text loses a leading error code, and no other word', () => {
  expect(withoutCode('disk-full: no room: 3 B are free')).toBe('no room: 3 B are free');
  expect(withoutCode('kubo: it is damaged: stop it')).toBe('kubo: it is damaged: stop it');
});
