/** The stream protocols of the mesh. All releases speak them. */
export const frameProtocol = '/bellwether/frame/1';
export const callProtocol = '/bellwether/call/1';
export const bytesProtocol = '/bellwether/bytes/1';
