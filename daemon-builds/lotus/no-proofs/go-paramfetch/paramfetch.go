// Package paramfetch replaces the download of the proof parameters, which this build never reads.
package paramfetch

func GetParams(...any) error { return nil }
