package apiserver

import (
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// Clientset returns client-go's clientset with the connection and credentials of c, for the requests that c lacks.
func Clientset(c *kubeapi.Clients) *kubernetes.Clientset {
	client := c.Core.CoreV1().RESTClient()
	url := client.Get().URL()
	all, err := kubernetes.NewForConfigAndClient(&rest.Config{Host: url.Scheme + "://" + url.Host}, client.Client)
	if err != nil {
		panic(err) // c has the same host
	}
	return all
}
