export { default } from 'onnxruntime-node';
