/** Generated from dht.proto by scripts/generate/protobuf.ts. */
// biome-ignore-all lint: generated
import {
  decodeMessage,
  encodeMessage,
  MaxLengthError,
  message,
  streamMessage,
} from 'protons-runtime';
export var DhtRecord;
(function (DhtRecord) {
  let _codec;
  DhtRecord.codec = () => {
    if (_codec == null) {
      _codec = message(
        (obj, w, opts = {}) => {
          if (opts.lengthDelimited !== false) {
            w.fork();
          }
          if (obj.key != null) {
            w.uint32(10);
            w.bytes(obj.key);
          }
          if (obj.value != null) {
            w.uint32(18);
            w.bytes(obj.value);
          }
          if (opts.lengthDelimited !== false) {
            w.ldelim();
          }
        },
        (reader, length, opts = {}) => {
          const obj = {};
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                obj.key = reader.bytes();
                break;
              }
              case 2: {
                obj.value = reader.bytes();
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
          return obj;
        },
        function* (reader, length, prefix, opts = {}) {
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                yield {
                  field: `${prefix}.key`,
                  value: reader.bytes(),
                };
                break;
              }
              case 2: {
                yield {
                  field: `${prefix}.value`,
                  value: reader.bytes(),
                };
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
        },
      );
    }
    return _codec;
  };
  function encode(obj) {
    return encodeMessage(obj, DhtRecord.codec());
  }
  DhtRecord.encode = encode;
  function decode(buf, opts) {
    return decodeMessage(buf, DhtRecord.codec(), opts);
  }
  DhtRecord.decode = decode;
  function stream(buf, opts) {
    return streamMessage(buf, DhtRecord.codec(), opts);
  }
  DhtRecord.stream = stream;
})(DhtRecord || (DhtRecord = {}));
export var Peer;
(function (Peer) {
  let _codec;
  Peer.codec = () => {
    if (_codec == null) {
      _codec = message(
        (obj, w, opts = {}) => {
          if (opts.lengthDelimited !== false) {
            w.fork();
          }
          if (obj.id != null) {
            w.uint32(10);
            w.bytes(obj.id);
          }
          if (obj.addresses != null && obj.addresses.length > 0) {
            for (const value of obj.addresses) {
              w.uint32(18);
              w.bytes(value);
            }
          }
          if (opts.lengthDelimited !== false) {
            w.ldelim();
          }
        },
        (reader, length, opts = {}) => {
          const obj = {
            addresses: [],
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                obj.id = reader.bytes();
                break;
              }
              case 2: {
                if (
                  opts.limits?.addresses != null &&
                  obj.addresses.length === opts.limits.addresses
                ) {
                  throw new MaxLengthError(
                    'Decode error - repeated field "addresses" had too many elements',
                  );
                }
                obj.addresses.push(reader.bytes());
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
          return obj;
        },
        function* (reader, length, prefix, opts = {}) {
          const obj = {
            addresses: 0,
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                yield {
                  field: `${prefix}.id`,
                  value: reader.bytes(),
                };
                break;
              }
              case 2: {
                if (opts.limits?.addresses != null && obj.addresses === opts.limits.addresses) {
                  throw new MaxLengthError(
                    'Streaming decode error - repeated field "addresses" had too many elements',
                  );
                }
                yield {
                  field: `${prefix}.addresses[]`,
                  index: obj.addresses,
                  value: reader.bytes(),
                };
                obj.addresses++;
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
        },
      );
    }
    return _codec;
  };
  function encode(obj) {
    return encodeMessage(obj, Peer.codec());
  }
  Peer.encode = encode;
  function decode(buf, opts) {
    return decodeMessage(buf, Peer.codec(), opts);
  }
  Peer.decode = decode;
  function stream(buf, opts) {
    return streamMessage(buf, Peer.codec(), opts);
  }
  Peer.stream = stream;
})(Peer || (Peer = {}));
export var Message;
(function (Message) {
  let _codec;
  Message.codec = () => {
    if (_codec == null) {
      _codec = message(
        (obj, w, opts = {}) => {
          if (opts.lengthDelimited !== false) {
            w.fork();
          }
          if (obj.type != null) {
            w.uint32(8);
            w.int32(obj.type);
          }
          if (obj.key != null) {
            w.uint32(18);
            w.bytes(obj.key);
          }
          if (obj.record != null) {
            w.uint32(26);
            DhtRecord.codec().encode(obj.record, w);
          }
          if (obj.closer != null && obj.closer.length > 0) {
            for (const value of obj.closer) {
              w.uint32(66);
              w.bytes(value);
            }
          }
          if (obj.providers != null && obj.providers.length > 0) {
            for (const value of obj.providers) {
              w.uint32(74);
              w.bytes(value);
            }
          }
          if (opts.lengthDelimited !== false) {
            w.ldelim();
          }
        },
        (reader, length, opts = {}) => {
          const obj = {
            closer: [],
            providers: [],
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                obj.type = reader.int32();
                break;
              }
              case 2: {
                obj.key = reader.bytes();
                break;
              }
              case 3: {
                obj.record = DhtRecord.codec().decode(reader, reader.uint32(), {
                  limits: opts.limits?.record,
                });
                break;
              }
              case 8: {
                if (opts.limits?.closer != null && obj.closer.length === opts.limits.closer) {
                  throw new MaxLengthError(
                    'Decode error - repeated field "closer" had too many elements',
                  );
                }
                obj.closer.push(reader.bytes());
                break;
              }
              case 9: {
                if (
                  opts.limits?.providers != null &&
                  obj.providers.length === opts.limits.providers
                ) {
                  throw new MaxLengthError(
                    'Decode error - repeated field "providers" had too many elements',
                  );
                }
                obj.providers.push(reader.bytes());
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
          return obj;
        },
        function* (reader, length, prefix, opts = {}) {
          const obj = {
            closer: 0,
            providers: 0,
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                yield {
                  field: `${prefix}.type`,
                  value: reader.int32(),
                };
                break;
              }
              case 2: {
                yield {
                  field: `${prefix}.key`,
                  value: reader.bytes(),
                };
                break;
              }
              case 3: {
                yield* DhtRecord.codec().stream(reader, reader.uint32(), `${prefix}.record`, {
                  limits: opts.limits?.record,
                });
                break;
              }
              case 8: {
                if (opts.limits?.closer != null && obj.closer === opts.limits.closer) {
                  throw new MaxLengthError(
                    'Streaming decode error - repeated field "closer" had too many elements',
                  );
                }
                yield {
                  field: `${prefix}.closer[]`,
                  index: obj.closer,
                  value: reader.bytes(),
                };
                obj.closer++;
                break;
              }
              case 9: {
                if (opts.limits?.providers != null && obj.providers === opts.limits.providers) {
                  throw new MaxLengthError(
                    'Streaming decode error - repeated field "providers" had too many elements',
                  );
                }
                yield {
                  field: `${prefix}.providers[]`,
                  index: obj.providers,
                  value: reader.bytes(),
                };
                obj.providers++;
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
        },
      );
    }
    return _codec;
  };
  function encode(obj) {
    return encodeMessage(obj, Message.codec());
  }
  Message.encode = encode;
  function decode(buf, opts) {
    return decodeMessage(buf, Message.codec(), opts);
  }
  Message.decode = decode;
  function stream(buf, opts) {
    return streamMessage(buf, Message.codec(), opts);
  }
  Message.stream = stream;
})(Message || (Message = {}));
