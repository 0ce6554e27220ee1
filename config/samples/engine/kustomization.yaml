# kubectl apply --namespace NAMESPACE -k config/samples/engine
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - shard.yaml
  - engine.yaml
