module github.com/filecoin-project/go-paramfetch

go 1.27.0
